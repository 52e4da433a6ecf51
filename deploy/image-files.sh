#!/usr/bin/env bash
# Usage: image-files.sh PROGRAM DIRECTORY
# Copies PROGRAM and the system files that it needs into DIRECTORY, from which the container image is assembled.
# Run this script on the Debian or Ubuntu system that built PROGRAM.
set -euo pipefail
readonly program=$1 image=$2 system=$2/system

# Prints the paths of the shared libraries that the given files link to, including the dynamic loader.
libraries_of() {
    ldd "$@" | grep -o '/[^ ]* (' | cut -d ' ' -f 1 | sort -u
}

lua=$(dirname "$program")/liblua54.so
install -D -t "$image/program" "$program" "$lua"
install -d "$image/state/pinyon" "$system/var/lib/dpkg/status.d"
install -D -m 644 LICENSE "$system/usr/share/doc/pinyon/copyright"
install -m 644 THIRD-PARTY-NOTICES "$system/usr/share/doc/pinyon"

# The program loads OpenSSL and SQLite on demand, so ldd does not list them.
directory=$(dirname "$(libraries_of "$program" | grep /libc.so)")
loaded=("$directory/libssl.so.3")
packages=(libc6 libssl3 libssl3t64 ca-certificates)
if [[ ${PINYON_SQL-} != false ]]; then
    loaded+=("$directory/libsqlite3.so.0")
    packages+=(libsqlite3-0)
fi
for library in "${loaded[@]}" $(libraries_of "$program" "$lua" "${loaded[@]}"); do
    install -D "$library" "$system$library"
    case $library in
        */libz.so*) packages+=(zlib1g) ;;
        */libzstd*) packages+=(libzstd1) ;;
    esac
done
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$system/etc/ssl/certs/ca-certificates.crt"
install -d "$system/usr/lib/ssl"
ln -s /etc/ssl/certs/ca-certificates.crt "$system/usr/lib/ssl/cert.pem"

# Copy the licenses, and the package versions that vulnerability scanners read.
install -m 644 /etc/os-release "$system/etc/os-release"
for package in "${packages[@]}"; do
    if [[ -e /usr/share/doc/$package/copyright ]]; then
        install -D -m 644 "/usr/share/doc/$package/copyright" "$system/usr/share/doc/$package/copyright"
        dpkg-query --status "$package" >"$system/var/lib/dpkg/status.d/$package"
    fi
done

echo 'pinyon:x:65532:65532::/var/lib/pinyon:/sbin/nologin' >"$system/etc/passwd"
echo 'pinyon:x:65532:' >"$system/etc/group"
echo 'hosts: files dns' >"$system/etc/nsswitch.conf"

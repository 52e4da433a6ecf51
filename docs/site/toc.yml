- name: Documentation
  href: ../
  homepage: ../README.md
- name: .NET API
  href: ../../artifacts/docs/metadata/

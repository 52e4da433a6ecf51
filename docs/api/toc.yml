- name: Namespaces and types
  href: ../../artifacts/docs/metadata/

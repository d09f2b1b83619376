clients:
  allow:
    - applications: [orders, stok]

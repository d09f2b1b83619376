clients:
  rates:
    - perSecond: 1

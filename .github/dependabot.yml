version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # Apps share Fastify and the drivers with us, so the oldest versions that we accept must stay.
    versioning-strategy: increase-if-necessary
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # It decides where row locks live.
      - dependency-name: hashring
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
  - package-ecosystem: docker
    directory: /examples/compose
    schedule:
      interval: monthly
  - package-ecosystem: gomod
    directory: /examples/raftkv
    schedule:
      interval: monthly

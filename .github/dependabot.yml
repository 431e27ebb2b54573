version: 2

# The cooldown leaves time for a compromised release to be withdrawn. It does not delay security updates.
updates:
  - package-ecosystem: npm
    directories: [/, /test/package/frameworks, /test/package/runtimes]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # These types follow the oldest supported Node.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]

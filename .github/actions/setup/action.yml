name: setup
description: Installs the pinned Rust, cargo-nextest, Node.js and Python, and restores the build.

inputs:
  cache:
    description: The name of the cached build.
    default: test
  save:
    description: Whether a run on main saves its build.
    default: "false"

runs:
  using: composite
  steps:
    - name: Install Rust
      shell: bash
      run: |
        version=$(cat .config/ci-toolchain)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
        echo "RUSTUP_TOOLCHAIN=$version" >>"$GITHUB_ENV"
        # The folder that rust-cache saves.
        echo "CARGO_TARGET_DIR=$GITHUB_WORKSPACE/target" >>"$GITHUB_ENV"
    - uses: taiki-e/install-action@v2
      with:
        tool: cargo-nextest
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
        cache-on-failure: true
        save-if: ${{ inputs.save == 'true' && github.ref == 'refs/heads/main' }}
    - uses: actions/setup-node@v5
      with:
        node-version: 26
        cache: npm
        cache-dependency-path: web/ui/package-lock.json
    - uses: actions/setup-python@v6
      with:
        python-version: "3.11"

#!/usr/bin/env bash
# Lints all scripts but those in unlinted.txt: ruff and mypy for Python, shellcheck for shell, eslint for JavaScript.
# Also lints the workflows with actionlint.
# Usage, from the top of the checkout: scripts.sh FOLDER_OF_THE_LINTERS [OPTION_OF_MYPY]...
set -euo pipefail
linters=$1
shift

fail() {
    echo "$0: $*" >&2
    exit 1
}

python=() shell=() javascript=()
declare -A exempt
while read -r name; do
    exempt[$name]=$((${exempt[$name]:-0} + 1))
done < <(grep -v '^#' tests/scripts/lint/unlinted.txt)

# Build folders, whatever their name, have a CACHEDIR.TAG, and Python's virtual environments a pyvenv.cfg.
while IFS= read -r -d '' path; do
    name=${path##*/}
    if [[ -n ${exempt[$name]:-} ]]; then
        ((${exempt[$name]} > 0)) || fail "a new script is named $name, like one that is not linted; rename the new one"
        exempt[$name]=$((${exempt[$name]} - 1))
        continue
    fi
    case $name in
        *.py) python+=("$path") ;;
        *.js | *.mjs | *.cjs) javascript+=("$path") ;;
        *) shell+=("$path") ;;
    esac
done < <(find . -type d \( -name .git -o -name target -o -name node_modules -o -path ./out \
    -o -exec test -e {}/CACHEDIR.TAG -o -e {}/pyvenv.cfg \; \) -prune \
    -o -type f \( -name '*.py' -o -name '*.sh' -o -name '*.js' -o -name '*.[cm]js' -o -path './.ci/*' ! -name '*.*' \) -print0)

"$linters/bin/ruff" format --check --no-cache --config tests/scripts/lint/ruff.toml "${python[@]}"
"$linters/bin/ruff" check --no-cache --config tests/scripts/lint/ruff.toml "${python[@]}"
"$linters/bin/mypy" --config-file tests/scripts/lint/mypy.ini --cache-dir "$linters/cache" "$@" "${python[@]}"
"$linters/bin/shellcheck" "${shell[@]}"

# Debian has no actionlint, and its authors publish no Python package.
PATH=$PATH:$linters/actionlint/bin
if ! command -v actionlint >/dev/null && command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$(realpath "$linters")/actionlint" --channel conda-forge actionlint
fi
if command -v actionlint >/dev/null; then
    actionlint -config-file .github/actionlint.yaml -shellcheck "$linters/bin/shellcheck" \
        .github/workflows/*.yml sim/tools/runner/src/cli/new/test.yml
else
    echo 'The workflows were not checked: install actionlint or micromamba.' >&2
fi

# eslint's configuration is always one of them, and is not worth making everybody install Node.js.
if ((${#javascript[@]} > 1)); then
    command -v npm >/dev/null || fail "eslint needs Node.js 26, with npm"
    if ! cmp -s tests/scripts/lint/package.json "$linters/eslint/installed"; then
        mkdir -p "$linters/eslint"
        cp tests/scripts/lint/package.json "$linters/eslint"
        npm install --prefix "$linters/eslint" --ignore-scripts --no-audit --no-fund --loglevel error
        cp tests/scripts/lint/package.json "$linters/eslint/installed"
    fi
    modules=$(realpath "$linters/eslint/node_modules")
    NODE_PATH=$modules "$modules/.bin/eslint" --config tests/scripts/lint/eslint.config.cjs --max-warnings 0 "${javascript[@]}"
fi

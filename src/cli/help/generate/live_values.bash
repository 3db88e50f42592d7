# Services, fields, values and ids of the server; flags and files if it has none for this word.
_needle_live_values() {
    local value
    COMPREPLY=()
    while IFS= read -r value; do
        COMPREPLY+=("$value")
    done < <("$1" live-values bash "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
    if [[ ${#COMPREPLY[@]} -eq 0 ]]; then
        _needle "$@"
    elif [[ ${COMPREPLY[0]} == *: ]]; then
        # macOS has bash 3.2, and compopt is new in 4.0 (NEWS of bash).
        compopt -o nospace 2>/dev/null || true
    fi
}
complete -F _needle_live_values -o bashdefault -o default needle

# Services, fields, values and ids of the server; fails if it has none for this word.
_needle_live_values() {
    local -a values
    values=(${(f)"$(${words[1]} live-values zsh "${words[1,CURRENT-1]} $PREFIX" 2>/dev/null)"})
    (( ${#values} )) || return 1
    if [[ ${values[1]} == *: ]]; then
        compadd -Q -S '' -- $values
    else
        compadd -Q -- $values
    fi
}

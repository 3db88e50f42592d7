# Services, fields, values and ids of the server, if it has some for this word.
function __needle_live_values
    needle live-values fish (commandline -cp) 2>/dev/null
end
complete -c needle -a "(__needle_live_values)"
complete -c needle -l service -x -a "(__needle_live_values)"
complete -c needle -l fields -x -a "(__needle_live_values)"
complete -c needle -l profile -x -a "(__needle_live_values)"

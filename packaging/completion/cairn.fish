# Completion of cairn(1) for fish. tools/cairn/completion/README.md describes the answer.

function __cairn_complete
    set -l program (string replace -r '^~/' $HOME/ -- (commandline -opc)[1])
    set -l answer ($program __complete (commandline -cp | string collect) 2>/dev/null)
    set -l first (string split \t -- $answer[1])
    # Fish offers paths as the arguments of a command that it does not know.
    set -l unknown "__cairn_unknown "(commandline -ct | string collect -a)
    switch "$first[1]"
        case files
            complete -C $unknown
        case dirs
            complete -C $unknown | string match -e -r '/$'
        case words
            printf '%s\n' "$first[2]"$answer[2..]
    end
end

complete -c cairn -f -a '(__cairn_complete)'

using System.Text;

namespace OrleansPbft.ClientConsole.Completion;

/// <summary>
/// Writes the common part of the scripts for bash and zsh. It goes through the words before the cursor, and selects
/// what can follow.
/// </summary>
internal static class BourneScript
{
    /// <summary>
    /// Appends the rest of the loop over the words, after <c>word</c> is set, and then the selection.
    /// </summary>
    /// <param name="script">
    /// The script. Its function must have the variables <c>command</c>, <c>awaiting</c>, <c>word</c>, <c>kind</c> and
    /// <c>arguments</c>.
    /// </param>
    /// <param name="tables">The commands and what can follow them.</param>
    /// <param name="current">The variable with the word at the cursor.</param>
    /// <param name="found">Writes the assignment of the words that can follow.</param>
    public static void AppendWalk(
        StringBuilder script,
        CompletionTables tables,
        string current,
        Func<IEnumerable<CompletedWord>, string> found
    )
    {
        script.Append(
            $$"""
                    if [[ -n $awaiting ]]; then
                        awaiting=""
                        continue
                    fi
                    if [[ $word == -?* ]]; then
                        case "$command/$word" in
                            {{string.Join('|', tables.Values.Select(static place => place.Key))}}) awaiting="$word" ;;
                        esac
                        continue
                    fi
                    case "$command/$word" in

            """
        );
        foreach (var (from, word, to) in tables.Steps)
            script.Append($"            {from}/{word}) command=\"{to}\"; arguments=0 ;;\n");
        script.Append(
            $$"""
                        *) arguments+=1 ;;
                    esac
                done

                if [[ -z $awaiting && {{current}} == -* ]]; then
                    case "$command" in

            """
        );
        foreach (var (command, options) in tables.Options)
            script.Append($"            \"{command}\") {found(options)} ;;\n");
        script.Append(
            """
                    esac
                else
                    case "$command/${awaiting:-$arguments}" in

            """
        );
        foreach (var place in tables.Places.Where(static place => place.Kind != CompletedKind.Anything))
        {
            script.Append(
                place.Kind == CompletedKind.Word
                    ? $"            {place.Key}) {found(place.Words)} ;;\n"
                    : $"            {place.Key}) kind=\"{(place.Kind == CompletedKind.File ? "file" : "folder")}\" ;;\n"
            );
        }

        script.Append(
            """
                    esac
                fi


            """
        );
    }
}

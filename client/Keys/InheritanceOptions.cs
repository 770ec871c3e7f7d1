using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>The options and the report of 'cluster recover' and 'cluster import' about inherited keys.</summary>
internal sealed class InheritanceOptions(Command command)
{
    private const string FileName = "inherited.jsonl";
    private const int MaxReported = 10; // of each status

    private readonly Option<string[]> _kept = command.AddOption<string[]>(
        "--inherit-key",
        "ids",
        "Old keys whose stored work keeps its rights, although their revocation may have been lost. Ids with commas."
    );
    private readonly Option<string[]> _leftOut = command.AddOption<string[]>(
        "--leave-out-key",
        "ids",
        "Old keys whose stored work loses its rights. Ids with commas."
    );

    /// <summary>Reads an option whose values are client ids with commas, and sorts the ids.</summary>
    /// <exception cref="UsageException">An id is malformed.</exception>
    public static string[] IdsOf(ParseResult parse, Option<string[]> option) =>
        [
            .. (parse.GetValue(option) ?? [])
                .SelectMany(static value => value.Split(',', StringSplitOptions.TrimEntries))
                .Select(text =>
                    ClientId.TryParse(text, out var id)
                        ? id
                        : throw new UsageException($"{option.Name} takes ids of 32 hexadecimal digits, not '{text}'.")
                )
                .Distinct()
                .Order()
                .Select(static id => $"{id}"),
        ];

    /// <summary>Reads an option that names the keys of old silos, or says that there are none; null if it is not given.</summary>
    public static string[]? SiloIdsOf(ParseResult parse, Option<string[]> option) =>
        !parse.Has(option) ? null
        : parse.GetValue(option) is ["none"] ? []
        : IdsOf(parse, option);

    /// <summary>Saves the keys in a file of the folder, if there are any, and returns a summary.</summary>
    public static List<string> Report(EarlierKey[] keys, DirectoryInfo folder) =>
        keys is [] ? [] : RecoverCommand.SaveList(folder, FileName, writer =>
            {
                foreach (var key in keys)
                    writer.WriteLine(Encoding.UTF8.GetString(ServiceJson.Encode(key)));
                return
                [
                    .. keys.GroupBy(static key => key.Status).OrderBy(static group => group.Key).SelectMany(LinesOf),
                ];
            });

    /// <inheritdoc cref="IdsOf" path="/exception"/>
    public KeyInheritance Read(ParseResult parse) => new(IdsOf(parse, _kept), IdsOf(parse, _leftOut));

    private static IEnumerable<string> LinesOf(IGrouping<EarlierKeyStatus, EarlierKey> keys)
    {
        var count = $"({keys.Count()} in all, listed in {FileName})";
        return keys.Take(MaxReported)
            .Select(static key => $"  {key.Client}  {key.Name}{(key.By is "" ? "" : $", allowed by {key.By}")}")
            .Prepend(
                keys.Key switch
                {
                    EarlierKeyStatus.Inherited =>
                        $"Inherited: old keys that can no longer call or read {count}. A member may allow them again. Their one-way calls and subscriptions keep their rights. To prevent that for a key, add --leave-out-key ID.",
                    EarlierKeyStatus.LeftOut => $"Not inherited: old keys that you have left out {count}.",
                    _ =>
                        $"Not inherited: old keys whose revocation may have been lost {count}. Their one-way calls and subscriptions LOSE THEIR RIGHTS at the start. For each key that was not revoked, add --inherit-key ID. See {KeyInheritance.Manual}.",
                }
            );
    }
}

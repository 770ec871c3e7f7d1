namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Two versions of an enum. A value without a name is stored as its number, and imported data may have the name of a
/// combination. Both are rare, so a change that affects them is refused only if such a value is stored.
/// </summary>
internal sealed class EnumChange(SchemaLine old, SchemaLine now)
{
    private readonly (SchemaLine Before, SchemaLine After)[] _changed =
    [
        .. old.All(SchemaKind.Value)
            .Join(
                now.Children,
                static value => value.Key,
                static value => value.Key,
                static (before, after) => (before, after)
            )
            .Where(static pair =>
                pair.before.Number != pair.after.Number || pair.before.StoredAs != pair.after.StoredAs
            ),
    ];

    /// <summary>The enum of the new version.</summary>
    public Type Type => (Type)now.Source!;

    public static Int128 NumberOf(SchemaLine value) => Int128.Parse(value.Number!, CultureInfo.InvariantCulture);

    /// <exception cref="CodecException">The stored text has another meaning in the new version.</exception>
    public void Check(string text)
    {
        foreach (var (before, after) in _changed)
        {
            var isAffected = Int128.TryParse(text, CultureInfo.InvariantCulture, out var number)
                ? Includes(number, before) != Includes(number, after)
                : old.Kind == SchemaKind.Flags
                    && text.Split(", ").Contains(before.Key)
                    && !FlagsOf(before).SetEquals(FlagsOf(after));
            if (isAffected)
                throw new CodecException(
                    $"is stored as '{text}', whose meaning depends on {now.Name}.{after.Name}. Keep its number {before.Number}."
                );
        }
    }

    private static HashSet<string> FlagsOf(SchemaLine value) => [.. (value.StoredAs ?? value.Key).Split(',')];

    private bool Includes(Int128 number, SchemaLine value) =>
        (old.Kind == SchemaKind.Flags ? number & NumberOf(value) : number) == NumberOf(value);
}

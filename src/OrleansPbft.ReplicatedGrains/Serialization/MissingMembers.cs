namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts by name the members that values lack, and that therefore get their defaults.</summary>
internal sealed class MissingMembers
{
    private readonly Dictionary<TypeMember, (long Count, string FirstKey)> _missing = new(
        ReferenceEqualityComparer.Instance
    );

    /// <summary>The key of the row that is being read.</summary>
    public string Key { get; set; } = "";

    public bool IsEmpty => _missing.Count == 0;

    /// <param name="isRead">Which members an object has; null if it has none.</param>
    public void Add(TypeMember[] members, bool[]? isRead)
    {
        foreach (var member in members.Where((_, index) => isRead?[index] != true))
        {
            var (count, firstKey) = _missing.GetValueOrDefault(member, (0, Key));
            _missing[member] = (count + 1, firstKey);
        }
    }

    public bool Contains(TypeMember member) => _missing.ContainsKey(member);

    /// <summary>Returns one sentence for each member.</summary>
    public string[] Describe() =>
        [
            .. _missing
                .Select(static entry => Describe(entry.Key, entry.Value.Count, entry.Value.FirstKey))
                .Order(StringComparer.Ordinal),
        ];

    private static string Describe(TypeMember member, long count, string firstKey) =>
        FormattableString.Invariant(
            $"{TypeNames.Describe(member.Field.DeclaringType!)}.{member.Name} is missing {count:N0} time{(count == 1 ? "" : "s")}, first in {firstKey}."
        );
}

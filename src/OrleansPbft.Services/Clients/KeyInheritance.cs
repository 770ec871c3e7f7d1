namespace OrleansPbft.Services;

/// <summary>What the founders of a recovered or imported cluster decide about the keys that only the earlier one listed.</summary>
/// <param name="Kept">The ids of the keys to inherit even if their revocation may have been lost.</param>
/// <param name="LeftOut">The ids of the keys not to inherit.</param>
/// <seealso cref="IClientList.IsInherited"/>
internal sealed record KeyInheritance(string[] Kept, string[] LeftOut)
{
    public const string Manual = "'pbft docs recovery inherited-keys'";

    /// <summary>The founders have named no key.</summary>
    public static KeyInheritance Default { get; } = new([], []);

    /// <summary>Sets the inherited keys of a new cluster.</summary>
    /// <param name="list">The new cluster's list, with all its clients; null if it has no list or no grains.</param>
    /// <param name="earlier">The listed and the inherited keys of the earlier cluster.</param>
    /// <param name="mayLackRevocations">True if the earlier cluster may have revoked any of these keys.</param>
    /// <returns>The earlier keys that the new cluster does not list, by id.</returns>
    /// <exception cref="InvalidDataException">The founders have named another key, or one key in both ways.</exception>
    public EarlierKey[] Apply(ClientRegister? list, IEnumerable<ListedEntry> earlier, bool mayLackRevocations)
    {
        if (Kept.Intersect(LeftOut).FirstOrDefault() is { } twice)
            throw new InvalidDataException($"The key {twice} cannot be both inherited and left out.");
        var unlisted = earlier
            .Where(entry => ClientId.TryParse(entry.Client, out var id) && list?.Allows(id) == false)
            .DistinctBy(static entry => entry.Client)
            .OrderBy(static entry => entry.Client, StringComparer.Ordinal)
            .ToArray();
        if (Kept.Concat(LeftOut).Except(unlisted.Select(static entry => entry.Client)).FirstOrDefault() is { } other)
            throw new InvalidDataException(
                list is null
                    ? "Only a cluster with grains and with a list of clients inherits keys. Name no key."
                    : $"The key {other} cannot be inherited or left out: the new cluster lists it, or the earlier one did not. Run the command without that key to see the candidates. See {Manual}."
            );
        var (kept, leftOut) = (Kept.ToHashSet(), LeftOut.ToHashSet());
        list?.SetInherited(unlisted.Where(entry => StatusOf(entry) == EarlierKeyStatus.Inherited));
        return Array.ConvertAll(unlisted, entry => new EarlierKey(entry.Client, entry.Name, entry.By, StatusOf(entry)));

        EarlierKeyStatus StatusOf(ListedEntry entry) =>
            leftOut.Contains(entry.Client) ? EarlierKeyStatus.LeftOut
            : mayLackRevocations && !kept.Contains(entry.Client) ? EarlierKeyStatus.MayBeRevoked
            : EarlierKeyStatus.Inherited;
    }
}

/// <summary>A key that an earlier cluster had listed or inherited, and that the new cluster does not list.</summary>
/// <inheritdoc cref="ListedEntry" path="/param[@name='By']"/>
internal sealed record EarlierKey(string Client, string Name, string By, EarlierKeyStatus Status);

internal enum EarlierKeyStatus
{
    Inherited,

    /// <summary>The founders have left the key out.</summary>
    LeftOut,

    /// <summary>The key is left out, because its revocation may have been lost and the founders have not named it.</summary>
    MayBeRevoked,
}

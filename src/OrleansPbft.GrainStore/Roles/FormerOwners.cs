namespace OrleansPbft.GrainStore;

/// <summary>The owners of the deleted grains whose key a later grain has taken.</summary>
/// <remarks>Each owner has a row of its own, so a read costs the same however often strangers have reused the key.</remarks>
/// <param name="prefix">That of the key's rows.</param>
internal readonly struct FormerOwners(ServiceState state, string prefix)
{
    public const string Prefix = "~owned/";

    /// <summary>An owner keeps its first and its last tenures. So reusing a key takes nothing from those that came before.</summary>
    public const int MaxTenures = 100;

    /// <summary>Returns the tenures of a name or a domain, from the oldest.</summary>
    public Tenure[] Find(string owner) => state.Get(Formats.ArrayOf<Tenure>(), KeyOf(owner)) ?? [];

    public void Add(string owner, Tenure ended)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerChange);
        List<Tenure> tenures = [.. Find(owner)];
        if (tenures is [.., var last] && last.Until == ended.From)
            tenures[^1] = last with { Until = ended.Until };
        else
            tenures.Add(ended);
        if (tenures.Count > MaxTenures)
            tenures.RemoveAt(MaxTenures / 2);
        state.Put(KeyOf(owner), tenures.ToArray());
    }

    public void Delete() => state.DeletePrefix(prefix);

    private string KeyOf(string owner) => prefix + OwnerRows.DigestOf(owner);
}

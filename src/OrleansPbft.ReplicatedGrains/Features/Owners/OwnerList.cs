namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs the getter of <see cref="ReplicatedGrain.Owners"/>, and enforces its limits.</summary>
internal static class OwnerList
{
    private const int MaxOwners = 32;

    public static string Limits { get; } = $"at most {MaxOwners} strings of at most {UserName.MaxChars} characters";

    public static bool Fits(string?[] owners) =>
        owners.Length <= MaxOwners
        && Array.TrueForAll(owners, static owner => owner?.Length is not > UserName.MaxChars);

    /// <summary>Runs the getter. The owners are sorted, so that their order changes no row.</summary>
    public static string[] Read(GrainActivation grain)
    {
        var getter = $"{grain.Class.Name}.Owners";
        var owners = grain.RunGetter(getter, () => grain.Instance.ListOwners()?.Take(MaxOwners + 1).ToArray() ?? []);
        if (!Fits(owners))
            throw new OperationRejectedException(
                $"{getter} may have {Limits}, and has more for {grain.Path}. Name a whole domain in place of its users, and check a caller's text before you store it."
            );
        // A scan stores the owners outside of the getter's call, where nothing may fail.
        Array.ForEach(owners, owner => ServiceState.RequireUnicode(owner ?? "", $"An owner of {grain.Path}"));
        return [.. owners.Where(static owner => !string.IsNullOrEmpty(owner)).Distinct().Order(StringComparer.Ordinal)];
    }
}

namespace OrleansPbft.Services;

/// <summary>Imports the grains' lines of an export in two passes, which write and then check them.</summary>
internal interface IGrainImport
{
    long Grains { get; }

    long Clients { get; }

    /// <summary>How many lines were left out, such as those of events.</summary>
    long LeftOut { get; }

    /// <summary>The keys that have a name, a subscription or a failed call, except those of relayed users. Each has its name, if any.</summary>
    Dictionary<ClientId, string?> Keys { get; }

    /// <summary>The keys of the old cluster's silos that its lines may not name, each with its member if that is known.</summary>
    Dictionary<ClientId, string?> OldSilos { get; }

    /// <summary>True if the lines have call ids, and no key of an old silo is known. Valid after the checks have ended.</summary>
    bool LacksOldSilos { get; }

    /// <summary>The keys of the founders' silos, each with its member.</summary>
    IReadOnlyDictionary<ClientId, string> NewSilos { set; }

    HashSet<(string Domain, string Role)> UnapprovedRoles { get; }

    /// <summary>True to leave out the lines of grain types that the classes lack.</summary>
    bool SkipsRemovedTypes { set; }

    void Write(Row entry);

    void EndWriting();

    /// <param name="hasVersion">False if the line lacks the version that each export writes.</param>
    void Check(Row entry, bool hasVersion = true);

    /// <summary>Returns a sentence for each field that the imported values lack.</summary>
    string[] DescribeMissing();

    /// <summary>Lists what the classes remove of the checked lines.</summary>
    Removal[] FindRemovals();

    /// <inheritdoc cref="UpgradePreview.Pasts"/>
    Dictionary<string, bool> FindPasts();

    /// <summary>Completes the state, and returns sentences about what the new cluster lacks, or has yet to compute.</summary>
    string[] EndChecking();
}

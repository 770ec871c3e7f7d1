namespace OrleansPbft.ReplicatedGrains;

/// <summary>A feature whose rows take part in the check of an upgrade, and in an import.</summary>
internal abstract class CheckedFeature : CallFeature
{
    /// <summary>Begins the check of new classes, before any stored value is read.</summary>
    /// <remarks>A schema's conflict explains failures to read values, so it must be found first.</remarks>
    public virtual void BeginCheck(StoredStateCheck check) { }

    /// <summary>Reports the feature's data that new classes could not read, after the grains' records were checked.</summary>
    public virtual void FindLosses(StoredStateCheck check) { }

    /// <summary>Lists the feature's data that new classes remove on purpose, after all values were read.</summary>
    public virtual IEnumerable<Removal> FindRemovals(StoredStateCheck check) => [];

    /// <summary>Takes a row in the first pass of an import. Returns false to leave it to its <see cref="RowKind"/>.</summary>
    public virtual bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value) => false;

    /// <summary>The second pass of an import: describes what is wrong with a row of the feature; null if nothing is.</summary>
    public virtual string? CheckImported(StoredStateCheck check, RowKind kind, string key) => null;

    /// <summary>The second pass of an import: writes what depends on other lines. It gets the lines of all features.</summary>
    public virtual void ConvertImported(RowKind kind, string key, ReadOnlyMemory<byte> value) { }

    /// <summary>An import has checked all rows.</summary>
    public virtual void EndChecking(GrainImport import) { }
}

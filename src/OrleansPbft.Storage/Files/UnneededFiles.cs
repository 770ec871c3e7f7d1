namespace OrleansPbft.Storage;

/// <summary>Deletes files that are obsolete.</summary>
internal static class UnneededFiles
{
    /// <summary>
    /// Deletes files on a best-effort basis. A leftover file only wastes space, so a failure is counted in a metric and
    /// otherwise ignored. The next clean-up tries again.
    /// </summary>
    public static void DeleteUnneeded(this IJournalStorage storage, IEnumerable<string> names, ReplicaId replica)
    {
        foreach (var name in names)
        {
            try
            {
                storage.Delete(name);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                new JournalMetrics(replica).OnNotDeleted();
            }
        }
    }
}

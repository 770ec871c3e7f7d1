namespace OrleansPbft.Core;

/// <summary>Advice that several error messages share.</summary>
internal static class ErrorHints
{
    /// <summary>
    /// Advice for the operator of a replica that cannot use its journal. The advice never suggests deleting data that
    /// the other replicas might lack.
    /// </summary>
    public const string FetchFromOthers =
        "If all other replicas work, rename this replica's journal directory, and keep it. A member then runs 'pbft members declare-lost'. "
        + "At its next start, the replica fetches the state from the others. "
        + "If others fail too, leave all journals where they are, because they may be the only copies. Never put an older copy of a journal in its place.";
}

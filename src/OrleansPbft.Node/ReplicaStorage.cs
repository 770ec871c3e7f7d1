namespace OrleansPbft.Node;

/// <summary>Where a replica keeps its journal and the rows of its state.</summary>
internal sealed class ReplicaStorage(IReplicaJournal journal, IStateStorage rows)
{
    private RecoveredJournal? _recovered;

    public IReplicaJournal Journal => journal;

    public IStateStorage Rows => rows;

    /// <inheritdoc cref="ReplicatedState.OptionsAt"/>
    public Func<SequenceNumber, ProtocolOptions>? OptionsAt => _recovered?.OptionsAt;

    /// <param name="recovered">A journal that was just opened; null to keep everything in memory.</param>
    public static ReplicaStorage Of(RecoveredJournal? recovered) =>
        recovered is null
            ? new(new NullJournal(), new MemoryStateStorage())
            : new(recovered.Journal, recovered.State) { _recovered = recovered };

    /// <summary>Gives a new replica the records that were found when the journal was opened.</summary>
    /// <exception cref="JournalException">The records are damaged, or do not fit the replica.</exception>
    public void Recover(ReplicaId id, Replica machine, ILogger log)
    {
        if (_recovered is not { } recovered)
            return;
        var directory = recovered.Journal.Directory;
        if (!recovered.IsNew)
            log.JournalOpened(id, directory, recovered.Journal.FencingToken);
        if (recovered.Torn is { } torn)
            log.TornTailCut(id, torn.File, torn.Offset, torn.Record);
        try
        {
            JournalAccessException.Guard(directory, () => machine.Recover(recovered.Records));
        }
        catch (ArgumentException refused)
        {
            throw new JournalMismatchException(
                $"{id} cannot recover from its journal in {directory}. {refused.Message}"
            );
        }
    }
}

namespace OrleansPbft.Storage;

/// <summary>
/// The <em>journal</em>: the write-ahead log of one replica, which makes the replica's proposals and votes durable
/// before they are sent.
/// </summary>
internal interface IReplicaJournal
{
    /// <summary>
    /// Called with the sequence number of each checkpoint whose state has become durable. After a crash, the replica
    /// can restore that state and replay the later records.
    /// </summary>
    /// <value>
    /// Does nothing by default. The callback may run on any thread, also within <see cref="Append"/>, and must not
    /// block.
    /// </value>
    Action<SequenceNumber> OnStateSaved { get; set; }

    /// <summary>
    /// True if changed rows of the replicated state are queued for the state database, which is separate from the
    /// journal. <see cref="Flush"/> writes the rows after the records, but need not make the rows durable.
    /// </summary>
    bool HasUnwrittenRows => false;

    /// <summary>Appends a record. The record is durable once a later call of <see cref="Flush"/> has returned.</summary>
    /// <exception cref="ArgumentException">The record's kind is None.</exception>
    /// <exception cref="JournalException">
    /// The journal has failed (<see cref="JournalFailedException"/>), or was opened again
    /// (<see cref="JournalFencedException"/>).
    /// </exception>
    void Append(in JournalRecord record);

    /// <summary>Makes everything appended so far durable, on the calling thread.</summary>
    /// <exception cref="JournalException">
    /// The records may not be durable, so no message that relies on them may be sent. After a
    /// <see cref="JournalOutOfSpaceException"/>, the records are kept and the flush can be retried.
    /// </exception>
    void Flush();
}

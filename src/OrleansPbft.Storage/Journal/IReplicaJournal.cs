using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>Makes the votes of one replica durable before they are sent. The replica and its leader share it.</summary>
internal interface IReplicaJournal
{
    /// <summary>
    /// Called with n of each state that the journal has begun to keep. A crash can no longer lose that state, nor what
    /// is executed after it.
    /// </summary>
    /// <value>
    /// Does nothing by default. It may be called on any thread, also within <see cref="Append"/>, and must not wait.
    /// </value>
    Action<SequenceNumber> OnStateSaved { get; set; }

    /// <summary>True if rows wait to be written. A flush writes them after the records, but need not make them durable.</summary>
    bool HasUnwrittenRows => false;

    /// <summary>
    /// Adds a record after those appended before. It is durable once a flush has ended that began later.
    /// </summary>
    /// <exception cref="ArgumentException"><paramref name="record"/> records nothing.</exception>
    /// <exception cref="JournalException">
    /// Nothing can be made durable any more, see <see cref="JournalFailedException"/> and
    /// <see cref="JournalFencedException"/>.
    /// </exception>
    void Append(in JournalRecord record);

    /// <summary>Makes everything appended so far durable, on the calling thread.</summary>
    /// <exception cref="JournalException">
    /// Nothing may be sent that relies on it. After a <see cref="JournalOutOfSpaceException"/> nothing is lost, and the
    /// flush can be tried again.
    /// </exception>
    void Flush();
}

using OrleansPbft.Core;

namespace OrleansPbft.Journal.Writing;

/// <summary>
/// The records that every segment begins with: the last checkpoint certificate, the last NEW-VIEW that the replica
/// entered, the view that it left since, and the views that it gave up.
/// </summary>
/// <remarks>
/// So old segments can be deleted without losing these. And the records of a kept segment are read in the view in which
/// they were written.
/// </remarks>
internal sealed class ViewRecords
{
    /// <summary>The body of the last ViewEntered record; null if there is none.</summary>
    public byte[]? Entered { get; private set; }

    /// <summary>
    /// The body of the last ViewLeft record; null if there is none, or if a view was entered after it.
    /// </summary>
    public byte[]? Left { get; private set; }

    /// <summary>The body of the last Certificate record; null if there is none.</summary>
    public byte[]? Certificate { get; private set; }

    /// <summary>The body of the last ViewsGivenUp record; null if there is none.</summary>
    public byte[]? GivenUp { get; private set; }

    /// <summary>Notes a record that was written or read.</summary>
    public void Note(byte kind, ReadOnlySpan<byte> body)
    {
        switch ((JournalRecordKind)kind)
        {
            case JournalRecordKind.ViewEntered:
                Entered = body.ToArray();
                Left = null;
                break;
            case JournalRecordKind.ViewLeft:
                Left = body.ToArray();
                break;
            case JournalRecordKind.ViewsGivenUp:
                GivenUp = body.ToArray();
                break;
            case JournalRecordKind.Certificate:
                Certificate = body.ToArray();
                break;
        }
    }

    /// <summary>The records to repeat, in order.</summary>
    public IEnumerable<(byte Kind, byte[] Body)> All()
    {
        if (Certificate is not null)
            yield return ((byte)JournalRecordKind.Certificate, Certificate);
        if (Entered is not null)
            yield return ((byte)JournalRecordKind.ViewEntered, Entered);
        if (Left is not null)
            yield return ((byte)JournalRecordKind.ViewLeft, Left);
        if (GivenUp is not null)
            yield return ((byte)JournalRecordKind.ViewsGivenUp, GivenUp);
    }
}

using OrleansPbft.Core;

namespace OrleansPbft.Storage;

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
    // The body of the last record of each kind.
    private byte[]? _certificate;
    private byte[]? _entered;
    private byte[]? _left; // null if a view was entered after it
    private byte[]? _givenUp;

    /// <summary>Notes a record that was written or read.</summary>
    public void Note(byte kind, ReadOnlySpan<byte> body)
    {
        switch ((JournalRecordKind)kind)
        {
            case JournalRecordKind.ViewEntered:
                _entered = body.ToArray();
                _left = null;
                break;
            case JournalRecordKind.ViewLeft:
                _left = body.ToArray();
                break;
            case JournalRecordKind.ViewsGivenUp:
                _givenUp = body.ToArray();
                break;
            case JournalRecordKind.Certificate:
                _certificate = body.ToArray();
                break;
        }
    }

    /// <summary>The records to repeat, in order.</summary>
    public IEnumerable<(byte Kind, byte[] Body)> All()
    {
        if (_certificate is not null)
            yield return ((byte)JournalRecordKind.Certificate, _certificate);
        if (_entered is not null)
            yield return ((byte)JournalRecordKind.ViewEntered, _entered);
        if (_left is not null)
            yield return ((byte)JournalRecordKind.ViewLeft, _left);
        if (_givenUp is not null)
            yield return ((byte)JournalRecordKind.ViewsGivenUp, _givenUp);
    }
}

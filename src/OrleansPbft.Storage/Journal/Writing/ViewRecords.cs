namespace OrleansPbft.Storage;

/// <summary>
/// Tracks the records that are repeated at the start of every segment file of a journal: the last checkpoint
/// certificate, the last accepted NEW-VIEW, any later VIEW-CHANGE of this replica, and the views that the replica has
/// given up.
/// </summary>
/// <remarks>
/// The copies let old segments be deleted. Without them, a restarted replica could forget that it has left a view, and
/// vote in that view again. They also tell a replay in which view the segment's first records were written.
/// </remarks>
internal sealed class ViewRecords
{
    // The body of the last record of each kind.
    private byte[]? _certificate;
    private byte[]? _entered;
    private byte[]? _left; // null if the replica has entered a view since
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

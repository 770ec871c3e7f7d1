namespace OrleansPbft.Core;

/// <summary>The batches that one peer lacked and was sent lately (rule N-9, ADR 0038). It asks again while they are on their way, because it does not know how
/// large they are. More copies would only delay our votes.</summary>
/// <remarks>Copies go in rounds, each batch once. A round lasts as long as its bytes take on a narrow link. But the link may be wide and have lost them, so it lasts
/// no longer than <see cref="ProtocolOptions.RequestTimeout"/>. A round of few bytes holds nothing back.</remarks>
internal sealed class CopiesInFlight(ProtocolOptions options)
{
    private readonly HashSet<LogEntry> _sent = []; // a peer needs a copy for each sequence number, and may ignore one of an earlier view
    private Instant _began;
    private long _bytes;

    /// <summary>Returns true when a batch should not be sent again yet.</summary>
    public bool Contains(LogEntry batch, Instant now) => _bytes >= BytesInFlight.Many && !IsOver(now) && _sent.Contains(batch);

    /// <summary>Notes that a batch is sent.</summary>
    public void Add(LogEntry batch, int bytes, Instant now)
    {
        if (IsOver(now))
        {
            _sent.Clear();
            (_began, _bytes) = (now, 0);
        }

        _sent.Add(batch);
        _bytes += bytes;
    }

    private bool IsOver(Instant now) => now >= _began.Plus(BytesInFlight.AnswerTime(_bytes, options)) || now >= _began.Plus(options.RequestTimeout);
}

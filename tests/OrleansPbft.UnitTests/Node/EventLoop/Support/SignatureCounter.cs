using System.Diagnostics.Metrics;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>Counts the signatures of the whole process, so its tests must run while no others do.</summary>
internal sealed class SignatureCounter : IDisposable
{
    private readonly MeterListener _listener = new();
    private int _made;
    private int _verified;

    /// <param name="onVerified">Is called on the thread of each verification, with its number from 1.</param>
    public SignatureCounter(Action<int>? onVerified = null)
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name == "pbft.crypto.duration")
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<double>(
            (_, _, tags, _) =>
            {
                if (tags[0].Value is "sign")
                    Interlocked.Increment(ref _made);
                if (tags[0].Value is not "verify")
                    return;
                var number = Interlocked.Increment(ref _verified);
                onVerified?.Invoke(number);
            }
        );
        _listener.Start();
    }

    public int Made => _made;

    public int Verified => _verified;

    public void Dispose() => _listener.Dispose();
}

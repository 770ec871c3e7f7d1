using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>What a piece of a client's work has cost a replica.</summary>
/// <param name="Time">How long the work took.</param>
/// <param name="Surcharge">The additional cost that the work causes later, or at other replicas.</param>
/// <param name="LongCalls">The part of the time that went to long pieces, which the replica could not cut short.</param>
/// <param name="IsOfMessage">True for the handling of a message, as opposed to the execution of its operations.</param>
/// <param name="IsOrderedByPeer">True for a request at a backup, which could not have held it back.</param>
internal readonly record struct ClientCost(
    TimeSpan Time,
    TimeSpan Surcharge = default,
    TimeSpan LongCalls = default,
    bool IsOfMessage = false,
    bool IsOrderedByPeer = false
);

/// <summary>What <see cref="ClientShares"/> knows of one client. The lock of that class guards the account.</summary>
internal sealed class ClientAccount(ClientId client, ShareGroup organisation) : Shareholder
{
    /// <summary>Waits with shorter gaps between them are reported as one throttling.</summary>
    private static readonly TimeSpan ReportedFor = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan MinReported = TimeSpan.FromSeconds(1);

    private Instant _waitEnds;
    private TimeSpan _waited;
    private string _reason = "";

    /// <inheritdoc cref="ReplicatedState.OrganisationOf"/>
    public ShareGroup Organisation => organisation;

    public ClientDemand Demand { get; } = new();

    public TimeShare Messages { get; } = new(TimeLimits.RequestBurst, TimeLimits.ClientThrottle);

    /// <summary>Until when the client waits even for an idle replica.</summary>
    public Instant BlockedUntil => Instant.Max(LongCallsPaidAt, Messages.ThrottledUntil);

    /// <summary>When the client's last long call is paid for, by the client and by its organisation.</summary>
    public Instant LongCallsPaidAt { get; set; }

    public override TimeSpan PatienceAt(in ShareTime time) =>
        BlockedUntil <= time.Now ? Demand.PatienceAt(time) : TimeSpan.Zero;

    public override bool HasCalled(TimeSpan within, in ShareTime time) =>
        BlockedUntil <= time.Now && time.Listening.Since(Demand.SeenAt) <= within;

    public void OnThrottled(Instant now, Instant until)
    {
        if (until <= _waitEnds)
            return;
        if (now.Since(_waitEnds) > ReportedFor)
            _waited = TimeSpan.Zero;
        _waited += until.Since(Instant.Max(now, _waitEnds));
        _waitEnds = until;
        _reason =
            LongCallsPaidAt > now ? ThrottleDocument.LongCalls
            : Messages.ThrottledUntil > now ? ThrottleDocument.Flood
            : ThrottleDocument.Share;
    }

    /// <summary>Returns null unless the client has lately been throttled for long enough to matter.</summary>
    public ThrottleDocument? Describe(Instant now) =>
        _waited < MinReported || now.Since(_waitEnds) > ReportedFor
            ? null
            : new()
            {
                Client = client.ToString(),
                Reason = _reason,
                Seconds = _waited.TotalSeconds,
            };
}

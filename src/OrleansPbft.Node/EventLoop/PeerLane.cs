using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// The waiting envelopes of one peer, and how many may be verified now: some each second, and as many as from a correct
/// peer (ADR 0019).
/// </summary>
/// <remarks>
/// Correct peers have about equally much to say to one replica. A peer that says far more costs no more than that: its
/// lane fills up, and it is slowed down or loses messages. The cost of verifying is counted in units. An envelope with
/// a MAC costs one. Requests that the peer passes on wait in a lane of their own, which has <paramref name="main"/>.
/// Clients decide how many these are, so the peer's votes must not wait behind them.
/// </remarks>
internal sealed class PeerLane(LaneBounds bounds, ClusterSize cluster, PeerLane? main = null) : Lane(bounds)
{
    /// <summary>
    /// How many units of one peer are verified in a second, whatever the others do: about 2 % of one processor's time.
    /// </summary>
    public const int PerSecond = 5000;

    /// <summary>
    /// How many units are verified at a time after the peer was quiet: enough for a state transfer and a view change
    /// together.
    /// </summary>
    public const int Burst = 16384;

    /// <summary>How many units it costs to verify a signature.</summary>
    public const int Verification = 12;

    /// <summary>Every so many bytes cost one unit, because they are hashed and copied.</summary>
    public const int UnitBytes = 8192;

    /// <summary>Every so many operations of a request cost one unit.</summary>
    public const int UnitOperations = 128;

    /// <summary>How many units requests that the peer passes on leave for what it says itself.</summary>
    public const int Reserve = Burst / 2;

    // So many vote on each batch, besides this peer and this replica.
    private readonly int _minOthers = Math.Max(1, cluster.Quorum - 2);
    private double _allowance = Burst;
    private Instant _countedAt;
    private long _countedOthers;
    private long _verified;

    /// <summary>True if the peer had to wait when this lane last had its turn.</summary>
    public bool IsHeld { get; private set; }

    /// <summary>What an envelope cost to verify, beyond one unit.</summary>
    /// <remarks>
    /// What the primary's envelopes cost is allowed to the other peers too. Only a quarter of its signatures count:
    /// most are those of requests, and a correct backup has them verified only when it passes on a proposal that was
    /// lost.
    /// </remarks>
    public static int SurchargeOf(int bytes, int verifications, List<Input> messages, bool isOfPrimary)
    {
        if (isOfPrimary)
            verifications = (verifications + 3) / 4;
        // Each message of a PACK is a step of the machine.
        var units = (verifications * Verification) + (bytes / UnitBytes) + Math.Max(0, messages.Count - 1);
        foreach (var message in messages)
        {
            var batch = message.Kind switch
            {
                InputKind.PrePrepare => message.PrePrepare.Batch,
                InputKind.Batch => message.Batch.Batch,
                _ => null,
            };
            if (batch is null)
                continue;
            // Read and hashed, even if its signature is known.
            foreach (var request in batch.Requests)
                units += 1 + (request.Operations.Length / UnitOperations);
        }

        return units;
    }

    /// <summary>Returns true when one more envelope may be verified now.</summary>
    /// <param name="now">The time.</param>
    /// <param name="verified">How many units were verified so far, from all origins.</param>
    public bool MayVerify(Instant now, long verified)
    {
        IsHeld = main is null ? Renew(now, verified) < 1 : main.Renew(now, verified) < Reserve;
        return !IsHeld;
    }

    /// <summary>
    /// Counts units that were verified. Free ones take nothing from what this peer may have, and add nothing to it.
    /// </summary>
    public void OnVerified(int units, bool isFree = false)
    {
        if (main is not null)
        {
            main.OnVerified(units, isFree);
            return;
        }

        _verified += units;
        if (!isFree)
            _allowance -= units;
    }

    private double Renew(Instant now, long verified)
    {
        var others = verified - _verified;
        var seconds = Math.Max(0, now.Since(_countedAt).TotalSeconds);
        _allowance = Math.Min(
            Burst,
            _allowance + (seconds * PerSecond) + ((double)(others - _countedOthers) / _minOthers)
        );
        (_countedAt, _countedOthers) = (now, others);
        return _allowance;
    }
}

using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Requests polls until <see cref="CallFeature.Reconcile"/> has adapted the state to new classes.</summary>
/// <remarks>No call might trigger that. This feature writes nothing, so it may inspect the classes.</remarks>
/// <param name="isOutdated">Asks each <see cref="CallFeature.IsOutdated"/>, with the approved removals and the format.</param>
internal sealed class UpgradePoll(Func<RemovalConsent, int, bool> isOutdated) : BatchFeature
{
    private bool _mayBeOutdated = true; // a state that has fitted the classes does so until the table is replaced
    private Instant _notBefore;

    /// <summary>The removals that the members have approved.</summary>
    public RemovalConsent Removals { get; set; } = RemovalConsent.None;

    /// <summary>The cluster's version. Raising it can outdate rows too.</summary>
    public int FormatVersion { get; set; } = FormatVersions.Newest;

    public override void OnRestored() => (_mayBeOutdated, _notBefore) = (true, default);

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        // The delay keeps a silo that was upgraded before the others from polling without a pause.
        _notBefore = now.Plus(TimeSpan.FromSeconds(1));
        return IsNeeded() ? OperationEffects.Scheduled : OperationEffects.None;
    }

    public override long? NextDue(MemberKeys members) => IsNeeded() ? _notBefore.Microseconds : null;

    private bool IsNeeded() => _mayBeOutdated = _mayBeOutdated && isOutdated(Removals, FormatVersion);
}

namespace OrleansPbft.Core.Tests;

/// <summary>Replicas that began without their journal, and what their peers say to them. K = 4, L = 8.</summary>
internal static class RecoveringReplicas
{
    public const long Incarnation = 77;

    public static readonly PrePrepare First = Make.PrePrepare(1, Make.Ping());

    public static ReplicaUnderTest Recovering(
        int self = 1,
        Func<ProtocolOptions, ProtocolOptions>? configure = null,
        long incarnation = Incarnation
    ) => new(self, configure: configure, incarnation: incarnation);

    public static Status Member(int sender, long prepared = 0, long view = 0) =>
        new(new(view), true, SequenceNumber.Zero, SequenceNumber.Zero, new(sender))
        {
            HighestPrepared = new(prepared),
            Echo = Incarnation,
        };

    public static Status Asking(int sender, long incarnation) =>
        new(View.Initial, true, SequenceNumber.Zero, SequenceNumber.Zero, new(sender)) { Incarnation = incarnation };

    /// <summary>An answer that vouches, from a replica that knows the first incarnation of all four.</summary>
    public static Status Voucher(int sender, int self = 1) =>
        Member(sender) with
        {
            Vouches = true,
            Incarnations = [.. Enumerable.Range(0, 4).Select(i => i == self ? Incarnation : 100 + i)],
        };

    public static void Vouched(ReplicaUnderTest recovering, params int[] by)
    {
        recovering.Remember([
            .. by.SelectMany(i => recovering.Step(Voucher(i, recovering.Replica.Snapshot().Id.Index))),
        ]);
        Assert.False(recovering.Replica.IsRecovering);
    }

    public static void Later(ReplicaUnderTest replica) =>
        replica.Now = replica.Now.Plus(replica.Options.StatusInterval);

    public static PrePrepare Proposal(int n) => n == 1 ? First : Make.PrePrepare(n, Make.Request(n - 1));

    public static ViewChange At(int sender, CheckpointId held, long view = 1) =>
        new(new(view), Claims.Certificate(held), [], [], new(sender), Make.Bytes($"at {sender} {view}"));

    /// <summary>Others leave view 0, and the recovering replica goes with them.</summary>
    public static void LeaveWith(ReplicaUnderTest recovering, params int[] others)
    {
        recovering.StepAll(others.Select(static i => Claims.Of(i, view: 1)));
        Assert.Equal((new View(1), false), (recovering.Replica.View, recovering.Replica.IsActive));
    }

    /// <summary>
    /// The others commit everything up to <paramref name="last"/>, and the recovering replica executes it with them.
    /// </summary>
    public static Digest Follow(ReplicaUnderTest recovering, int last, int from = 1, List<Effect>? said = null)
    {
        for (var n = from; n <= last; n++)
        {
            said?.AddRange(recovering.Step(Proposal(n)));
            if (said is null)
                recovering.Step(Proposal(n));
            foreach (var i in Enumerable.Range(0, 4).Where(i => i != recovering.Replica.Snapshot().Id.Index))
            {
                var effects = recovering.Step(Make.Commit(Proposal(n), i));
                said?.AddRange(effects);
            }
        }

        Assert.Equal(new(last), recovering.Replica.LastExecuted);
        return recovering.State.ComputeDigest();
    }

    public static void Stabilise(ReplicaUnderTest recovering, int n, List<Effect> said)
    {
        Follow(recovering, n, from: n - 3, said: said);
        StabiliseAt(recovering, n, said);
    }

    /// <summary>The others send CHECKPOINTs at <paramref name="n"/>, where the recovering replica stands.</summary>
    public static void StabiliseAt(ReplicaUnderTest recovering, int n, List<Effect> said)
    {
        var digest = recovering.State.ComputeDigest();
        var effects = Enumerable
            .Range(0, 4)
            .Where(i => i != recovering.Replica.Snapshot().Id.Index)
            .SelectMany(i => recovering.Step(new Checkpoint(new(n), digest, new(i))))
            .ToArray();
        said.AddRange(effects);
        recovering.Remember(effects);
        Assert.Equal(new(n), recovering.Replica.StableCheckpoint);
    }

    public static ReplicaUnderTest Returned(out Digest digest)
    {
        var recovering = Recovering();
        foreach (var i in new[] { 0, 2, 3 })
            recovering.Step(Member(i));
        Stabilise(recovering, 4, []);
        Stabilise(recovering, 8, []);
        digest = recovering.State.ComputeDigest();
        Assert.False(recovering.Replica.IsRecovering);
        return recovering;
    }

    public static IEnumerable<T> Said<T>(ReplicaUnderTest replica) =>
        replica
            .Effects.Where(static e =>
                e is { Kind: EffectKind.Send or EffectKind.Broadcast, IsVote: false, Message: T }
            )
            .Select(static e => (T)e.Message);
}

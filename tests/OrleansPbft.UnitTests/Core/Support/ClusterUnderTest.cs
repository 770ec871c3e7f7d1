namespace OrleansPbft.Core.Tests;

/// <summary>n replicas with recording services, their leaders, and a log of all effects.</summary>
internal sealed class ClusterUnderTest : InMemoryCluster
{
    private readonly Leader[] _leaders;
    private readonly EffectBuffer _output = new();
    private readonly Func<ProtocolOptions, ProtocolOptions>? _configure;
    private readonly Func<int, IReplicatedService>? _createSecond;
    private readonly Func<int, (IStateStorage Storage, long CacheBytes)>? _createStorage;

    /// <param name="replicas">How many replicas there are.</param>
    /// <param name="configure">Changes the options.</param>
    /// <param name="createSecond">Makes the second service of a replica; null if there is one service.</param>
    /// <param name="createStorage">Gives the storage of a replica at each start; null for a new one in memory.</param>
    /// <param name="down">Replicas that are down from the start.</param>
    public ClusterUnderTest(
        int replicas = 4,
        Func<ProtocolOptions, ProtocolOptions>? configure = null,
        Func<int, IReplicatedService>? createSecond = null,
        Func<int, (IStateStorage Storage, long CacheBytes)>? createStorage = null,
        params int[] down
    )
        : base(replicas, Make.Noon)
    {
        (_createSecond, _createStorage) = (createSecond, createStorage);
        _configure = configure;
        Cut.UnionWith(down);
        Members = new ReplicaUnderTest[replicas];
        _leaders = new Leader[replicas];
        for (var i = 0; i < replicas; i++)
            Start(i, journal: null);
        Settle();
    }

    public ReplicaUnderTest[] Members { get; }

    /// <summary>Every effect since <see cref="Forget"/>, each with its replica.</summary>
    public List<(int Of, Effect Effect)> Log { get; } = [];

    public ReplicaUnderTest this[int index] => Members[index];

    public Leader LeaderOf(int replica) => _leaders[replica];

    /// <summary>A replica's replies, without those that only point to the primary.</summary>
    public IEnumerable<Reply> RepliesOf(int replica) =>
        Log.Where(l =>
                l.Of == replica
                && l.Effect is { Kind: EffectKind.Reply, ReplyMessage.Status: not ReplyStatus.NotPrimary }
            )
            .Select(static l => l.Effect.ReplyMessage);

    public IEnumerable<ProtocolEvent> Events(int replica, ProtocolEventKind kind) =>
        Log.Where(l => l.Of == replica && l.Effect.Kind == EffectKind.Report && l.Effect.Event.Kind == kind)
            .Select(static l => l.Effect.Event);

    public IEnumerable<T> BroadcastBy<T>(int replica) =>
        Log.Where(l => l.Of == replica && l.Effect is { Kind: EffectKind.Broadcast, IsVote: false, Message: T })
            .Select(static l => (T)l.Effect.Message);

    public void Forget() => Log.Clear();

    /// <summary>Forgets the journals too, for long runs without restarts.</summary>
    public void ForgetAll()
    {
        Forget();
        foreach (var member in Members)
            member.Journal.Clear();
    }

    /// <summary>
    /// Has one request of <paramref name="client"/> executed, which shows the leader how long a batch takes.
    /// </summary>
    public void WarmUp(int client, TimeSpan step)
    {
        var ping = Make.Ping(client);
        Submit(ping, to: 0);
        Assert.True(Pass(TimeSpan.FromSeconds(1), () => AnswerTo(ping.Id) is not null, step));
        Pass(2 * step, step: step);
    }

    /// <summary>A client sends a request to one replica.</summary>
    public void Submit(Request request, int to) => Post(Client, to, Input.Of(request));

    /// <summary>
    /// The reply on which two of the first three replicas agree, which is f + 1 of four. Null if there is none.
    /// </summary>
    public Reply? AnswerTo(RequestId id) =>
        Enumerable
            .Range(0, 3)
            .SelectMany(RepliesOf)
            .Where(reply => reply.Request == id && reply.Status is not (ReplyStatus.Busy or ReplyStatus.NotPrimary))
            .GroupBy(static reply => (reply.Status, reply.Sequence))
            .FirstOrDefault(static equal => equal.Select(static reply => reply.Sender).Distinct().Count() >= 2)
            ?.First();

    /// <summary>A replica passes a request on to another.</summary>
    public void Forward(Request request, int from, int to) => Post(from, to, Input.Of(request));

    /// <summary>A client sends a request to all replicas but the primary of view 0.</summary>
    public void SubmitToBackups(Request request)
    {
        for (var to = 1; to < ReplicaCount; to++)
            Submit(request, to);
    }

    public void Send(int from, int to, IPeerMessage message) => Post(from, to, Input.Of(Signed(message)));

    public void Send(int from, int to, in Vote vote) => Post(from, to, Input.Of(vote));

    /// <summary>
    /// Each of <paramref name="replicas"/> tells all others that it suspects <paramref name="view"/>.
    /// </summary>
    public void Suspect(View view, params int[] replicas)
    {
        foreach (var from in replicas)
        {
            foreach (var to in Enumerable.Range(0, ReplicaCount).Where(to => to != from))
                Send(from, to, new Suspect(view, new(from)) { At = Now });
        }
    }

    public override void Give(int to, in Input input)
    {
        Members[to].Now = Now;
        Perform(to, Members[to].Step(input));
    }

    /// <summary>Lets time pass, and keeps no record of it.</summary>
    public void PassUnrecorded(double seconds, TimeSpan step)
    {
        for (var end = Now.Plus(TimeSpan.FromSeconds(Math.Max(0, seconds))); Now < end; )
        {
            Pass(step, step: step);
            ForgetAll();
        }
    }

    /// <summary>
    /// Replica <paramref name="index"/> dies and starts again from the first <paramref name="records"/> of its journal;
    /// all by default.
    /// </summary>
    public void Restart(int index, int? records = null)
    {
        // A storage that survives has the state. Otherwise it is copied from the record.
        Start(
            index,
            [
                .. Members[index]
                    .Journal.Take(records ?? int.MaxValue)
                    .Select(record =>
                        record.Subject is StateSnapshot && _createStorage is not null
                            ? record with
                            {
                                Subject = null,
                            }
                            : record
                    ),
            ]
        );
        Settle();
    }

    /// <summary>
    /// Asserts that these replicas have executed the same batches, up to <paramref name="sequence"/>.
    /// </summary>
    public void AssertAllAt(long sequence, params int[] replicas)
    {
        foreach (var i in replicas)
        {
            Assert.Equal((i, new SequenceNumber(sequence)), (i, Members[i].Replica.LastExecuted));
            Assert.Equal(Members[replicas[0]].State.ComputeDigest(), Members[i].State.ComputeDigest());
        }
    }

    private void Start(int index, JournalRecord[]? journal)
    {
        var usual = new ProtocolOptions { Cluster = new(ReplicaCount) };
        var options = new Func<ProtocolOptions, ProtocolOptions>(o =>
            (_configure ?? (static x => x))(
                o with
                {
                    HeartbeatInterval = usual.HeartbeatInterval,
                    SilenceTimeout = usual.SilenceTimeout,
                }
            )
        );
        Members[index] = new(
            index,
            ReplicaCount,
            options,
            journal,
            _createSecond?.Invoke(index),
            _createStorage?.Invoke(index)
        )
        {
            Now = Now,
        };
        _leaders[index] = new(new(index), Members[index].Options);
        Perform(index, Members[index].Effects);
    }

    protected override void Lead(int replica, in LeaderInput input)
    {
        _output.Clear();
        _leaders[replica].Step(Now, input, _output);
        Effect[] effects = [.. _output.Effects];
        Members[replica]
            .Journal.AddRange(effects.Where(static e => e.Kind == EffectKind.Persist).Select(static e => e.Record));
        Perform(replica, effects);
    }

    private void Perform(int index, Effect[] effects)
    {
        foreach (var effect in effects)
        {
            Log.Add((index, effect));
            Route(index, effect);
        }
    }

    /// <summary>
    /// Gives a message an envelope, because every message that arrives has one. Nobody reads it, so a stand-in is
    /// enough.
    /// </summary>
    protected override IPeerMessage Signed(IPeerMessage message) =>
        message switch
        {
            PrePrepare { Envelope.IsEmpty: true } p => new PrePrepare(
                p.View,
                p.Sequence,
                p.Batch,
                p.Sender,
                Make.Bytes(p.ToString())
            ),
            Checkpoint { Envelope.IsEmpty: true } c => c with { Envelope = Make.Bytes(c.ToString()) },
            ViewChange { Envelope.IsEmpty: true } v => v with { Envelope = Make.Bytes(v.ToString()) },
            NewView { Envelope.IsEmpty: true } v => (NewView)v.SignNested(static nested => Make.Bytes($"{nested}")) with
            {
                Envelope = Make.Bytes(v.ToString()),
            },
            _ => message,
        };

    /// <inheritdoc/>
    public override string ToString() =>
        string.Join(
            "; ",
            Members.Select(static m =>
                $"{m.Replica.View} {(m.Replica.IsActive ? "active" : "changing")} e:{m.Replica.LastExecuted} h:{m.Replica.StableCheckpoint}"
            )
        );
}

namespace OrleansPbft.Core.Tests;

/// <summary>
/// n replicas with their leaders, and the messages between them in the order in which they were sent. A test decides
/// what is lost, and what time it is.
/// </summary>
internal sealed class ClusterUnderTest
{
    private readonly PriorityQueue<(int From, int To, Input Input, Instant At), (long At, long Place)> _sent = new();
    private long _places;
    private readonly Leader[] _leaders;
    private readonly Outbox _outbox = new();
    private readonly int _replicas;
    private readonly Func<ProtocolOptions, ProtocolOptions>? _configure;
    private readonly Func<int, IStateMachine>? _createSecond;
    private readonly Func<int, PageStore>? _createPages;

    /// <param name="replicas">How many replicas there are.</param>
    /// <param name="configure">Changes the options.</param>
    /// <param name="createSecond">Makes the second service of a replica; null if there is one service.</param>
    /// <param name="createPages">Makes the pages of a replica at each start; null for new ones in memory.</param>
    /// <param name="down">Replicas that are down from the start.</param>
    public ClusterUnderTest(
        int replicas = 4,
        Func<ProtocolOptions, ProtocolOptions>? configure = null,
        Func<int, IStateMachine>? createSecond = null,
        Func<int, PageStore>? createPages = null,
        params int[] down
    )
    {
        (_createSecond, _createPages) = (createSecond, createPages);
        _replicas = replicas;
        _configure = configure;
        Cut.UnionWith(down);
        Members = new ReplicaUnderTest[replicas];
        _leaders = new Leader[replicas];
        for (var i = 0; i < replicas; i++)
            Start(i, journal: null);
        Settle();
    }

    public ReplicaUnderTest[] Members { get; }

    public Instant Now { get; private set; } = Make.Noon;

    /// <summary>How long messages take.</summary>
    public TimeSpan Latency { get; set; }

    /// <summary>How much longer messages take from one replica to another.</summary>
    public Func<int, int, TimeSpan> Delay { get; set; } = static (_, _) => default;

    /// <summary>How much longer still a message takes, by sender, receiver and message.</summary>
    public Func<int, int, Input, TimeSpan> Holds { get; set; } = static (_, _, _) => default;

    /// <summary>Replicas that neither hear nor say anything.</summary>
    public HashSet<int> Cut { get; } = [];

    /// <summary>What else is lost, by sender, receiver and message.</summary>
    public Func<int, int, Input, bool> Loses { get; set; } = static (_, _, _) => false;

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

    /// <summary>A client sends each of <paramref name="requests"/> to all.</summary>
    public void Submit(params Request[] requests)
    {
        foreach (var request in requests)
        {
            for (var i = 0; i < _replicas; i++)
                Deliver(-1, i, Input.Of(request));
        }

        Settle();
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
    public void Submit(Request request, int to) => Deliver(-1, to, Input.Of(request));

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
    public void Forward(Request request, int from, int to) => Deliver(from, to, Input.Of(request));

    /// <summary>A client sends a request to all replicas but the primary of view 0.</summary>
    public void SubmitToBackups(Request request)
    {
        for (var to = 1; to < _replicas; to++)
            Submit(request, to);
    }

    public void Send(int from, int to, IPeerMessage message) => Deliver(from, to, Signed(message).AsInput());

    public void Send(int from, int to, in Vote vote) => Deliver(from, to, Input.Of(vote));

    /// <summary>
    /// Each of <paramref name="replicas"/> tells all others that it suspects <paramref name="view"/>.
    /// </summary>
    public void Suspect(View view, params int[] replicas)
    {
        foreach (var from in replicas)
        {
            foreach (var to in Enumerable.Range(0, _replicas).Where(to => to != from))
                Send(from, to, new Suspect(view, new(from)) { At = Now });
        }
    }

    /// <summary>Delivers one message at once.</summary>
    public void Give(int to, in Input input)
    {
        Members[to].Now = Now;
        Perform(to, Members[to].Step(input));
    }

    /// <summary>Delivers every message that has been under way for long enough.</summary>
    public void Settle()
    {
        for (var i = 0; _sent.TryPeek(out var sent, out _) && sent.At <= Now; i++)
        {
            _sent.Dequeue();
            Assert.True(i < 50_000, "The replicas never stop talking.");
            if (
                sent.From != sent.To
                && (
                    Cut.Contains(sent.To)
                    || (sent.From >= 0 && Cut.Contains(sent.From))
                    || Loses(sent.From, sent.To, sent.Input)
                )
            )
                continue;
            Give(sent.To, sent.Input);
        }
    }

    /// <summary>
    /// Lets time pass in steps of <paramref name="step"/>, by default 50 ms, until <paramref name="until"/> holds or
    /// <paramref name="most"/> is over.
    /// </summary>
    public bool Pass(TimeSpan most, Func<bool>? until = null, TimeSpan? step = null)
    {
        var end = Now.Plus(most);
        while (Now < end)
        {
            if (until?.Invoke() == true)
                return true;
            Now = Now.Plus(step ?? TimeSpan.FromMilliseconds(50));
            for (var i = 0; i < _replicas; i++)
            {
                Members[i].Now = Now;
                Perform(i, Members[i].Step(Input.Tick));
                Lead(i, LeaderInput.Tick);
            }

            Settle();
        }

        return until?.Invoke() == true;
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
        Start(index, [.. Members[index].Journal.Take(records ?? int.MaxValue)]);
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
        var usual = new ProtocolOptions { Cluster = new(_replicas) };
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
            _replicas,
            options,
            journal,
            _createSecond?.Invoke(index),
            _createPages?.Invoke(index)
        )
        {
            Now = Now,
        };
        _leaders[index] = new(new(index), Members[index].Options);
        Perform(index, Members[index].Effects);
    }

    private void Lead(int index, in LeaderInput input)
    {
        _outbox.Clear();
        _leaders[index].Step(Now, input, _outbox);
        Effect[] effects = [.. _outbox.Effects];
        Members[index]
            .Journal.AddRange(effects.Where(static e => e.Kind == EffectKind.Persist).Select(static e => e.Record));
        Perform(index, effects);
    }

    private void Perform(int index, Effect[] effects)
    {
        foreach (var effect in effects)
        {
            Log.Add((index, effect));
            switch (effect.Kind)
            {
                case EffectKind.Broadcast:
                    var input = Signed(effect);
                    for (var to = 0; to < _replicas; to++)
                    {
                        if (to != index || input.Kind == InputKind.PrePrepare)
                            Deliver(index, to, input);
                    }

                    break;
                case EffectKind.Send:
                    Deliver(index, effect.To.Index, Signed(effect));
                    break;
                case EffectKind.Relay:
                    Deliver(index, effect.To.Index, effect.AsInput());
                    break;
                case EffectKind.Order:
                    Lead(index, LeaderInput.Of(effect.Request!));
                    break;
                case EffectKind.InformLeader:
                    Lead(index, LeaderInput.Of(effect.LeaderUpdate));
                    break;
            }
        }
    }

    private void Deliver(int from, int to, in Input input)
    {
        var at = Now.Plus(Latency + Delay(from, to) + Holds(from, to, input));
        var arriving = from >= 0 && input.Kind == InputKind.Request ? Input.Of(input.Request, new(from)) : input;
        _sent.Enqueue((from, to, arriving, at), (at.Microseconds, _places++));
    }

    private static Input Signed(in Effect effect) =>
        effect.IsVote ? effect.AsInput() : Signed(effect.Message).AsInput();

    /// <summary>
    /// Gives a message an envelope, because every message that arrives has one. Nobody reads it, so a stand-in is
    /// enough.
    /// </summary>
    private static IPeerMessage Signed(IPeerMessage message) =>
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
            NewView { Envelope.IsEmpty: true } v => (NewView)v.SignNested(static one => Make.Bytes($"{one}")) with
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

namespace OrleansPbft.Core.Tests;

/// <summary>
/// The network and the clock of n replicas in one thread. Messages with equal delays arrive in the order in which they
/// were sent. A test decides which are lost, and what time it is. A derived class owns the replicas and their leaders.
/// </summary>
/// <remarks>
/// A test writes its schedule with <see cref="Drop"/> and <see cref="Allow"/>. The last rule that matches a message
/// decides, and an argument that is left out matches everything. What a replica sends to itself always arrives.
/// </remarks>
internal abstract class InMemoryCluster(int replicas, Instant start)
{
    /// <summary>The sender index that stands for any client.</summary>
    public const int Client = -1;

    private const int MaxDeliveriesAtOnce = 50_000;

    private static readonly Dictionary<InputKind, MessageKind> MessageKinds = Enum.GetValues<InputKind>()
        .ToDictionary(
            static kind => kind,
            static kind => Enum.TryParse<MessageKind>($"{kind}", out var same) ? same : MessageKind.None
        );

    private readonly PriorityQueue<(int From, int To, Input Input), (long Due, long Number)> _inFlight = new();
    private long _sent;

    public Instant Now { get; private set; } = start;

    /// <summary>How long messages take.</summary>
    public TimeSpan Latency { get; set; }

    /// <summary>How much longer messages take from one replica to another.</summary>
    public Func<int, int, TimeSpan> Delay { get; set; } = static (_, _) => default;

    /// <summary>A further delay for individual messages, by sender, receiver and message.</summary>
    public Func<int, int, Input, TimeSpan> Holds { get; set; } = static (_, _, _) => default;

    /// <summary>Replicas that neither receive nor send anything, whatever the rules allow.</summary>
    public HashSet<int> Cut { get; } = [];

    /// <summary>
    /// Whether a message is lost, by sender, receiver and message. Setting it replaces all rules. It is for schedules
    /// that depend on a message's content or on the replicas' state.
    /// </summary>
    public Func<int, int, Input, bool> Loses { get; set; } = static (_, _, _) => false;

    protected int ReplicaCount => replicas;

    /// <summary>Loses the matching messages. Only PRE-PREPAREs, PREPAREs and COMMITs match a sequence number.</summary>
    public void Drop(MessageKind? kind = null, long? sequence = null, int? from = null, int? to = null) =>
        AddRule(isLost: true, kind, sequence, from, to);

    /// <summary>Loses the matching PREPAREs and COMMITs.</summary>
    public void DropVotes(int? from = null, int? to = null)
    {
        Drop(MessageKind.Prepare, from: from, to: to);
        Drop(MessageKind.Commit, from: from, to: to);
    }

    /// <summary>Replaces all rules: only messages of these kinds arrive.</summary>
    public void AllowOnly(params MessageKind[] kinds) => Loses = (_, _, input) => !kinds.Contains(KindOf(input));

    /// <summary>Makes an exception to the earlier rules.</summary>
    public void Allow(MessageKind? kind = null, long? sequence = null, int? from = null, int? to = null) =>
        AddRule(isLost: false, kind, sequence, from, to);

    /// <summary>Removes all rules.</summary>
    public void AllowAll() => Loses = static (_, _, _) => false;

    /// <summary>A client sends each of <paramref name="requests"/> to all.</summary>
    public void Submit(params Request[] requests)
    {
        foreach (var request in requests)
        {
            for (var i = 0; i < replicas; i++)
                Post(Client, i, Input.Of(request));
        }

        Settle();
    }

    /// <summary>Delivers every message that has been under way for long enough.</summary>
    public void Settle()
    {
        for (var i = 0; _inFlight.TryPeek(out _, out var next) && next.Due <= Now.Microseconds; i++)
        {
            Assert.True(i < MaxDeliveriesAtOnce, "The replicas never stop talking.");
            var (from, to, input) = _inFlight.Dequeue();
            var isCut = Cut.Contains(to) || (from != Client && Cut.Contains(from));
            if (from == to || !(isCut || Loses(from, to, input)))
                Give(to, input);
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
            for (var i = 0; i < replicas; i++)
            {
                Give(i, Input.Tick);
                Lead(i, LeaderInput.Tick);
            }

            Settle();
        }

        return until?.Invoke() == true;
    }

    /// <summary>Steps a replica at once, and performs its effects.</summary>
    public abstract void Give(int to, in Input input);

    /// <summary>Steps a replica's leader, and performs its effects.</summary>
    protected abstract void Lead(int replica, in LeaderInput input);

    /// <summary>Gives a message the envelope with which it arrives.</summary>
    protected abstract IPeerMessage Signed(IPeerMessage message);

    /// <summary>Performs an effect if it is for the network or for the leader.</summary>
    protected void Route(int from, in Effect effect)
    {
        switch (effect.Kind)
        {
            case EffectKind.Broadcast:
                var input = SignedInput(effect);
                for (var to = 0; to < replicas; to++)
                {
                    if (to != from || input.Kind == InputKind.PrePrepare)
                        Post(from, to, input);
                }

                break;
            case EffectKind.Send:
                Post(from, effect.To.Index, SignedInput(effect));
                break;
            case EffectKind.Relay:
                Post(from, effect.To.Index, effect.AsInput());
                break;
            case EffectKind.Order:
                Lead(from, LeaderInput.Of(effect.Request!));
                break;
            case EffectKind.InformLeader:
                Lead(from, LeaderInput.Of(effect.LeaderUpdate));
                break;
        }
    }

    protected void Post(int from, int to, in Input input)
    {
        var due = Now.Plus(Latency + Delay(from, to) + Holds(from, to, input));
        var arriving = from != Client && input.Kind == InputKind.Request ? Input.Of(input.Request, new(from)) : input;
        _inFlight.Enqueue((from, to, arriving), (due.Microseconds, _sent++));
    }

    private static MessageKind KindOf(in Input input) =>
        input switch
        {
            { Kind: InputKind.Vote, Vote.Phase: VotePhase.Commit } => MessageKind.Commit,
            { Kind: InputKind.Vote } => MessageKind.Prepare,
            _ => MessageKinds[input.Kind],
        };

    private static long? SequenceOf(in Input input) =>
        input.Kind switch
        {
            InputKind.Vote => input.Vote.Sequence.Value,
            InputKind.PrePrepare => input.PrePrepare.Sequence.Value,
            _ => null,
        };

    private Input SignedInput(in Effect effect) => effect.IsVote ? effect.AsInput() : Signed(effect.Message).AsInput();

    private void AddRule(bool isLost, MessageKind? kind, long? sequence, int? from, int? to)
    {
        var earlierRules = Loses;
        Loses = (sender, receiver, input) =>
        {
            var matches =
                (from is null || from == sender)
                && (to is null || to == receiver)
                && (kind is null || kind == KindOf(input))
                && (sequence is null || sequence == SequenceOf(input));
            return matches ? isLost : earlierRules(sender, receiver, input);
        };
    }
}

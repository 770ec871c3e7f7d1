using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Tracing;

/// <summary>
/// Writes a readable trace of a run, with the message names of the PBFT paper. Identical actions of several nodes at
/// one instant share a line.
/// </summary>
/// <param name="time">The simulated time.</param>
/// <param name="replicas">The number of replicas.</param>
/// <param name="write">Gets each line when its instant is over.</param>
internal sealed class TraceObserver(VirtualTime time, int replicas, Action<string> write) : Observer
{
    private readonly List<(string Text, SortedSet<int> Who)> _lines = []; // all for the instant _at
    private readonly Wording _wording = new();
    private TimeSpan _at;

    /// <summary>False to write nothing.</summary>
    public bool IsRecording { get; set; } = true;

    /// <summary>True to also trace received messages and HEALTH messages.</summary>
    public bool ShowsArrivals { get; init; }

    public void RegisterClient(ClientId client, int number) => _wording.RegisterClient(client, number);

    /// <summary>Writes a line of the caller.</summary>
    public void Note(string line)
    {
        Flush();
        write(line);
    }

    /// <summary>Writes the lines of the current instant.</summary>
    public void Flush()
    {
        foreach (var (text, who) in _lines)
        {
            write(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"t={_at.TotalMilliseconds}ms  {string.Join(',', who.Select(Name))} {text}"
                )
            );
        }

        _lines.Clear();
    }

    public override void OnSent(int from, ReplicaSet to, in Input message)
    {
        if (to == ReplicaSet.Empty || !IsRecording || (message.Kind == InputKind.Health && !ShowsArrivals))
            return;
        var all = ReplicaSet.FirstN(replicas);
        var receivers =
            to == all ? "all"
            : from < replicas && to == all.Without(new(from)) ? "others"
            : string.Join(',', to.ToIndexes());
        Write(from, $"→ {receivers}  {_wording.Describe(message)}");
    }

    public override void OnReceived(int at, int from, in Input message)
    {
        if (ShowsArrivals && IsRecording)
            Write(at, $"← {Name(from)}  {_wording.Describe(message)}");
    }

    public override void OnRejected(int at, int from, RejectReason reason)
    {
        if (ShowsArrivals)
            Write(at, $"← {Name(from)}  rejected: {reason}");
    }

    public override void OnLost(int from, int to, MessageKind kind)
    {
        if (kind != MessageKind.Health || ShowsArrivals)
            Write(to, $"↚ {Name(from)}  {Wording.NameOf(kind)} lost");
    }

    public override void OnReplied(SimulatedReplica replica, Reply reply)
    {
        if (!IsRecording)
            return;
        var client = _wording.Describe(reply.Request);
        Write(
            replica.Id.Index,
            $"→ {client[..client.IndexOf('/', StringComparison.Ordinal)]}  {_wording.Describe(Input.Of(reply))}"
        );
    }

    public override void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted) =>
        Write(
            replicas + client.Number,
            accepted is null
                ? $"has READ {read.Number} ordered"
                : $"accepted READ {read.Number} {accepted.Sequence} {Wording.Results(accepted.Results)}, equal from {string.Join(',', accepted.Agreed.ToIndexes())}"
        );

    public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted) =>
        Write(
            replicas + client.Number,
            $"accepted {_wording.Describe(request.Id)} {accepted.Reply.Sequence} {Wording.Results(accepted.Reply)}, equal from {string.Join(',', accepted.Agreed.ToIndexes())}"
        );

    public override void OnEffect(SimulatedReplica replica, in Effect effect)
    {
        if (effect.Kind == EffectKind.Accuse)
            Write(replica.Id.Index, $"evidence: {effect.Evidence}");
        if (effect.Kind != EffectKind.Report)
            return;
        if (Wording.Describe(effect.Event) is { } line)
            Write(replica.Id.Index, line);
    }

    public override void OnRestarted(SimulatedReplica replica, IEnumerable<JournalRecord> records) =>
        Write(
            replica.Id.Index,
            $"starts again from its disk: {replica.Machine.View}, executed {replica.Machine.LastExecuted}, stable {replica.Machine.StableCheckpoint}"
        );

    private void Write(int who, string text)
    {
        if (!IsRecording)
            return;
        if (_at != time.Elapsed)
            Flush();
        _at = time.Elapsed;
        for (var i = _lines.Count - 1; i >= 0; i--)
        {
            if (_lines[i].Text != text)
                continue;
            _lines[i].Who.Add(who);
            return;
        }

        _lines.Add((text, [who]));
    }

    private string Name(int address) =>
        address < 0 ? "a client"
        : address < replicas ? $"{address}"
        : $"c{address - replicas}";
}

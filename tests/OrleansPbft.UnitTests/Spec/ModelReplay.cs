using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;

namespace OrleansPbft.Spec.Tests;

/// <summary>Gives the inputs of a model's trace to real replicas, and compares their projections after each.</summary>
/// <remarks>
/// It plays the network, the leaders and the faulty replica. Votes, CHECKPOINTs, VIEW-CHANGEs and NEW-VIEWs of correct
/// replicas are delivered only if the core has really sent them.
/// </remarks>
internal sealed class ModelReplay
{
    private const int Replicas = 4;

    private static readonly TimeSpan StatusInterval = TimeSpan.FromMilliseconds(1);

    private readonly int[] _faulty;
    private readonly Dictionary<int, Member> _members = [];
    private readonly HashSet<(int Epoch, Vote Vote)> _votes = [];
    private readonly List<(int Epoch, IPeerMessage Message)> _messages = [];
    private readonly Dictionary<Digest, (string Name, Batch Batch)> _batches = new()
    {
        [BatchEncoding.Null.Digest] = ("null", BatchEncoding.Null),
    };
    private readonly Dictionary<long, (Digest Digest, Dictionary<ChunkId, Chunk> Chunks)> _states = [];

    private ModelReplay(int[] faulty)
    {
        _faulty = faulty;
        foreach (var id in Enumerable.Range(0, Replicas).Except(faulty))
            Start(id, epoch: 0, start: default, journal: []);
    }

    public static void Run(string file)
    {
        var trace = ModelTrace.Load(file);
        var replay = new ModelReplay(trace.Faulty);
        foreach (var (index, step) in trace.Steps.Index())
        {
            replay.Give(replay._members[step.Replica], step.Input);
            var (model, core) = ($"{step.After}", $"{replay.Project(replay._members[step.Replica])}");
            Assert.True(model == core, $"{file}, line {index + 2}:\nmodel: {model}\ncore:  {core}");
        }
    }

    private void Give(Member member, ModelTrace.Variant input)
    {
        switch (input.Tag)
        {
            case "OwnProposal":
                var own = ProposalOf(member, input.As<ModelTrace.Entry>());
                member.Journal.Add(new(JournalRecordKind.PrePrepared, own.View, own.Sequence, own.Digest, own));
                Step(member, Input.Of(own));
                break;
            case "Proposal":
                Step(member, Input.Of(ProposalOf(member, input.As<ModelTrace.Entry>())));
                break;
            case "Prepares":
                GiveVotes(member, VotePhase.Prepare, ProposalOf(member, input.As<ModelTrace.Entry>()));
                break;
            case "Commits":
                var committed = ProposalOf(member, input.As<ModelTrace.Entry>());
                GiveVotes(member, VotePhase.Commit, committed);
                Step(member, Input.Of(new FetchedBatch(committed.Sequence, committed.Batch, member.Others.First())));
                break;
            case "Checkpoints":
                foreach (var checkpoint in CertificateOf(member, input.As<string[]>().Length).Checkpoints)
                    Step(member, Input.Of(checkpoint)); // a replica ignores its own message
                break;
            case "Certificate":
                var certificate = CertificateOf(member, input.As<string[]>().Length);
                Step(member, Input.Of(new StableCheckpoint(certificate, member.Others.First())));
                member.Core.Now = member.Core.Now.Plus(StatusInterval); // only a stalled replica skips ahead
                Step(member, Input.Tick);
                break;
            case "Chunks":
                GiveChunks(member);
                break;
            case "StateSaved":
                Step(member, Input.StateSaved(member.Journal.FindLast(IsFetchedState).Sequence));
                break;
            case "Suspects":
                foreach (var other in member.Others)
                    Step(member, Input.Of(new Suspect(new(input.As<long>() - 1), other) { IsFinal = true }));
                break;
            case "ViewChanges":
                foreach (var viewChange in input.As<ModelTrace.ViewChange[]>())
                    Step(member, Input.Of(ViewChangeOf(member, viewChange))); // a replica ignores its own message
                GiveMissingBatches(member);
                break;
            case "NewViewArrives":
                Step(member, Input.Of(NewViewOf(member, input.As<ModelTrace.NewView>())));
                GiveMissingBatches(member);
                break;
            case "Crash":
                Start(member.Id, member.Epoch, member.Core.Options.Start, SurvivingRecords(member));
                break;
            case "EpochCertificate":
                HandOver(member, input.As<ModelTrace.EpochStart>());
                break;
            default:
                throw new InvalidDataException($"The model has no input {input.Tag}.");
        }
    }

    private ModelTrace.Projection Project(Member member)
    {
        var (replica, h) = (member.State, member.State.Stable.Sequence);
        var slots = Enumerable
            .Range(1, 2 * member.Core.Options.LogWindow)
            .Select(i => replica.FindSlot(h.Plus(i)))
            .OfType<Slot>()
            .ToArray();
        return new(
            replica.NeedsState ? member.Epoch : member.Counter.Epoch,
            replica.HasEnded,
            replica.View.Number,
            replica.IsActive,
            h.Value,
            replica.NeedsState ? -1 : replica.LastExecuted.Value,
            [.. slots.SelectMany(static slot => slot.PrePrepared).Select(Name)],
            [.. slots.Select(static slot => slot.LastPrepared).OfType<LogEntry>().Select(Name)],
            [
                .. from slot in slots
                where slot.Committed is not null
                select new ModelTrace.Committed(slot.Sequence.Value, _batches[slot.Committed!.Digest].Name),
            ]
        );

        ModelTrace.Entry Name(LogEntry entry) =>
            new(entry.View.Number, entry.Sequence.Value, _batches[entry.Digest].Name);
    }

    private void Start(int id, int epoch, CheckpointId start, IEnumerable<JournalRecord> journal)
    {
        var counter = new EpochCounter(epoch);
        var core = new ReplicaUnderTest(
            id,
            Replicas,
            options =>
                options with
                {
                    CheckpointInterval = 2,
                    LogWindow = 4,
                    StatusInterval = StatusInterval,
                    Start = start,
                },
            journal,
            counter
        )
        {
            KeepsStates = false,
        };
        Collect(_members[id] = new(id, epoch, core, counter));
    }

    /// <summary>Begins a new journal, with the last state of the old epoch if the replica has it.</summary>
    private void HandOver(Member member, ModelTrace.EpochStart next)
    {
        var start = new CheckpointId(new(next.Start.Length), _states[next.Start.Length].Digest);
        JournalRecord[] journal =
            member.Core.Replica.FinalState is { } final && final.Sequence == start.Sequence
                ? [new(JournalRecordKind.StateFetched, View.Initial, final.Sequence, final.Digest, final)]
                : [];
        Start(member.Id, next.Epoch, start, journal);
    }

    /// <summary>A crash loses a fetched state that is not saved, and the states that follow from it.</summary>
    private static IEnumerable<JournalRecord> SurvivingRecords(Member member) =>
        member.Journal.Where(record =>
            record.Subject is not StateSnapshot || member.Unsaved is not { } first || record.Sequence < first
        );

    private static bool IsFetchedState(JournalRecord record) => record.Kind == JournalRecordKind.StateFetched;

    private void Step(Member member, in Input input)
    {
        if (input.Kind == InputKind.StateSaved)
            member.Unsaved = null;
        member.Core.Step(input);
        Collect(member);
    }

    private void Collect(Member member)
    {
        foreach (var effect in member.Core.Effects)
        {
            switch (effect)
            {
                case { Kind: EffectKind.Broadcast, IsVote: true }:
                    _votes.Add((member.Epoch, effect.Vote));
                    break;
                case { Kind: EffectKind.Broadcast, Message: var message }:
                    _messages.Add((member.Epoch, message));
                    if (message is Checkpoint signed)
                        KeepState(member.State.FindSnapshot(signed.Sequence)!);
                    break;
                case { Kind: EffectKind.Send, IsVote: false, Message: FetchChunks { Ids.IsEmpty: false } fetch }:
                    member.Fetches.Enqueue((effect.To, fetch));
                    break;
                case { Kind: EffectKind.Persist } when IsFetchedState(effect.Record):
                    member.Unsaved ??= effect.Record.Sequence;
                    break;
            }
        }
    }

    private void KeepState(StateSnapshot state)
    {
        _states.TryAdd(state.Sequence.Value, (state.Digest, state.ReadAll().ToDictionary(static chunk => chunk.Id)));
        Assert.Equal(_states[state.Sequence.Value].Digest, state.Digest);
    }

    private void GiveVotes(Member member, VotePhase phase, PrePrepare proposal)
    {
        foreach (var sender in member.Others)
        {
            var vote = new Vote(phase, proposal.View, proposal.Sequence, proposal.Digest, sender);
            if (_faulty.Contains(sender.Index) || _votes.Contains((member.Epoch, vote)))
                Step(member, Input.Of(vote));
        }
    }

    private void GiveChunks(Member member)
    {
        while (member.Fetches.TryDequeue(out var asked))
        {
            var chunks = _states[asked.Fetch.Sequence.Value].Chunks;
            Step(
                member,
                Input.Of(
                    new Chunks(
                        asked.Fetch.Sequence,
                        [.. asked.Fetch.Ids.Where(chunks.ContainsKey).Select(id => chunks[id])],
                        asked.Donor
                    )
                )
            );
        }
    }

    private void GiveMissingBatches(Member member)
    {
        foreach (var missing in member.State.MissingBatches.ToArray())
            Step(
                member,
                Input.Of(new FetchedBatch(missing.Sequence, _batches[missing.Digest].Batch, member.Others.First()))
            );
    }

    /// <summary>
    /// Returns the batch for a name in the model, with one request for each name and epoch. The request of "end" goes
    /// to the <see cref="EpochCounter"/>.
    /// </summary>
    private Batch BatchOf(Member member, string name)
    {
        var operation = ServiceAddress.Add(Make.Bytes(name), service: name == "end" ? 1 : 0, services: 2);
        var id = Make.Id(number: 1, session: 1 + member.Epoch, client: name[0]);
        var batch =
            name == "null"
                ? BatchEncoding.Null
                : Make.Batch(Make.Noon, new Request(id, [operation], Make.Bytes($"{name} {member.Epoch}")));
        _batches[batch.Digest] = (name, batch);
        return batch;
    }

    private PrePrepare ProposalOf(Member member, ModelTrace.Entry entry) =>
        new(new(entry.View), new(entry.N), BatchOf(member, entry.Batch), PrimaryOf(entry.View))
        {
            IsUnauthenticated = entry.Batch == "forged",
        };

    private static ReplicaId PrimaryOf(long view) => new ClusterSize(Replicas).PrimaryOf(new(view));

    /// <summary>All CHECKPOINTs that exist at a sequence number. They may be too few for a certificate.</summary>
    private CheckpointCertificate CertificateOf(Member member, long sequence)
    {
        if (sequence == member.Core.Options.Start.Sequence.Value)
            return CheckpointCertificate.OfStart(member.Core.Options.Start);
        var id = new CheckpointId(new(sequence), _states[sequence].Digest);
        var signed = Enumerable
            .Range(0, Replicas)
            .Select(sender => new Checkpoint(id.Sequence, id.Digest, new(sender)))
            .Where(checkpoint => IsSigned(member, checkpoint, checkpoint.Equals));
        return new(id, [.. signed]);
    }

    private ViewChange ViewChangeOf(Member member, ModelTrace.ViewChange model)
    {
        var certificate = CertificateOf(member, model.Stable.Length);
        var message = new ViewChange(
            new(model.View),
            certificate,
            Entries(model.P),
            Entries(model.Q),
            new(model.Sender)
        );
        Assert.True(IsSigned(member, message, message.HasSameContent), $"The core has not sent {message}.");
        return message;

        ImmutableArray<LogEntry> Entries(ModelTrace.Entry[] entries) =>
            [
                .. entries
                    .Select(entry => new LogEntry(new(entry.N), BatchOf(member, entry.Batch).Digest, new(entry.View)))
                    .OrderBy(static entry => (entry.Sequence, entry.Digest)),
            ];
    }

    private NewView NewViewOf(Member member, ModelTrace.NewView model)
    {
        var (view, start, reproposals) = model.Decision;
        var message = new NewView(
            new(view),
            [
                .. model
                    .ViewChanges.OrderBy(static viewChange => viewChange.Sender)
                    .Select(viewChange => ViewChangeOf(member, viewChange)),
            ],
            new(CertificateOf(member, start).Id, [.. reproposals.Select(name => BatchOf(member, name).Digest)]),
            PrimaryOf(view)
        );
        Assert.True(
            IsSigned(member, message, sent => sent.View == message.View && sent.Decision.Equals(message.Decision)),
            $"The core has not sent {message}."
        );
        return message;
    }

    private bool IsSigned<T>(Member receiver, T message, Func<T, bool> isEqual)
        where T : IPeerMessage =>
        _faulty.Contains(message.Sender.Index)
        || _messages.Exists(sent => sent.Epoch == receiver.Epoch && sent.Message is T typed && isEqual(typed));

    /// <summary>A correct replica, from one start to the next.</summary>
    private sealed record Member(int Id, int Epoch, ReplicaUnderTest Core, EpochCounter Counter)
    {
        public IReplicaState State => Core.Replica;

        public List<JournalRecord> Journal => Core.Journal;

        public IEnumerable<ReplicaId> Others =>
            Enumerable.Range(0, Replicas).Where(index => index != Id).Select(static index => new ReplicaId(index));

        /// <summary>Its FETCH-CHUNKS that are not answered yet.</summary>
        public Queue<(ReplicaId Donor, FetchChunks Fetch)> Fetches { get; } = [];

        /// <summary>The first fetched state that is not saved yet; null if all are.</summary>
        public SequenceNumber? Unsaved { get; set; }
    }
}

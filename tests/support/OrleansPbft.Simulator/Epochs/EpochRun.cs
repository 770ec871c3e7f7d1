using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Simulator.Network;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>One run of a cluster whose configuration changes under load (tests/README.md#epochs).</summary>
internal sealed class EpochRun : Observer, IDisposable
{
    private const int MaxAddresses = 96;
    private const int Writers = 2;
    private const int LedgerBytes = 128 << 10;

    // Faults stop after this time at the latest. Then the cluster has as long again to finish.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    private readonly RandomLinks _links;
    private readonly SimulatedNetwork _network;
    private readonly List<SimulatedSilo> _members = [];
    private readonly Dictionary<ClientId, int> _clients = [];
    private readonly List<EpochClient> _writers = [];
    private readonly EpochClient _reader;
    private readonly EpochClient _admin;
    private int _addresses;
    private long _lastAmount;

    private EpochRun(EpochPlan plan)
    {
        (Plan, Random, Clock) = (plan, new(plan.Seed), new(Time, new()));
        var counts = new SimulationReport();
        _links = new(Random.Fork(), plan.Network, MaxAddresses, counts);
        _network = new(Time, _links, MaxAddresses, this, counts);
        ThiefAddress = _addresses++;
        Thief = plan.HasThief ? new(this) : null;
        JournalOptions = new()
        {
            SegmentBytes = JournalOptions.MinSegmentBytes,
            MinSnapshotLogBytes = Random.Pick(0, 1 << 20),
            Inline = true,
            DrawNonce = Random.Fork().Next,
            Owner = "a simulated member",
        };
        Options = OptionsWith(plan.CheckpointInterval ?? Random.Pick(1, 4, 8, 16), plan.Founders) with
        {
            LedgerMiB = plan.HasLedger ? 1 : 0,
            PrimaryTerm = plan.PrimaryTerm,
        };
        Checker = new(Found(), Time, Report);
        Ledger = plan.HasLedger ? new(Checker, Report) : null;
        for (var i = 0; i < Writers; i++)
            _writers.Add(new(this, $"writer {i}") { UsesMacs = i > 0 });
        (_reader, _admin) = (new(this, "the reader") { UsesMacs = true }, new(this, "the administrators"));
        (Administrators, Faulty) = (new(this, _admin), new(this, censored: _writers[1].Id));
        Careless = plan.HasOperatorMistakes ? new(this) : null;
        Grains = plan.HasGrains ? new(this) : null;
    }

    /// <summary>Gets certificates, from the given epoch on.</summary>
    public delegate EpochCertificate[] Source(long from);

    public EpochPlan Plan { get; }

    public Prng Random { get; }

    public VirtualTime Time { get; } = new();

    public NodeTime Clock { get; }

    public SimulatedKeys Keys { get; } = new();

    public SignatureVerifier Signatures { get; } = new(new());

    public JournalOptions JournalOptions { get; }

    /// <summary>
    /// The protocol options of each silo. Options that the cluster has agreed on override these values.
    /// </summary>
    public ProtocolOptions Options { get; }

    public Administrators Administrators { get; }

    /// <summary>The administrator who makes mistakes; null if the plan has none.</summary>
    public CarelessAdministrator? Careless { get; }

    /// <summary>Null if the plan has no grains.</summary>
    public GrainWorkload? Grains { get; }

    public FaultyMembers Faulty { get; }

    public EpochReport Report { get; } = new();

    public EpochChecker Checker { get; }

    /// <summary>Null if the cluster keeps no ledger.</summary>
    public LedgerChecker? Ledger { get; }

    /// <summary>
    /// The attacker with stolen voting keys; null if no keys are stolen, and after the faults have stopped.
    /// </summary>
    public KeyThief? Thief { get; private set; }

    public int ThiefAddress { get; }

    /// <summary>The requests that are expected to end an epoch.</summary>
    public HashSet<RequestId> LastRequests { get; } = [];

    /// <summary>The newest epoch whose last batch was proposed.</summary>
    public long Ending { get; private set; } = -1;

    public bool IsHealed { get; private set; }

    private long Epoch => Checker.History.Current.Epoch;

    private IEnumerable<EpochClient> Clients =>
        [.. _writers, _reader, _admin, .. Careless is null ? [] : new[] { Careless.Client }, .. Grains?.Clients ?? []];

    /// <exception cref="SimulationFailedException">A property is broken.</exception>
    public static EpochReport Execute(EpochPlan plan)
    {
        using var run = new EpochRun(plan);
        try
        {
            run.Run();
            run.Report.TraceHash = run._network.TraceHash ^ (ulong)(run.Grains?.Log.Hash ?? 0);
            return run.Report;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new SimulationFailedException(
                $"{failure.Message}\n  after {run.Time.Elapsed.TotalSeconds:0.000} s of {plan}\n  "
                    + string.Join("\n  ", run._members),
                failure
            );
        }
    }

    /// <summary>Makes a replica's ledger, in which the first writer may erase. Null if the cluster keeps none.</summary>
    public LedgerService? CreateLedger(ClusterConfiguration epoch, IReplicatedService[] services) =>
        Plan.HasLedger
            ? new(epoch.Options, epoch.AllServices.Split(','), services, authority: [_writers[0].Id])
            {
                Retention = LedgerBytes,
            }
            : null;

    public SimulatedSilo AddMember()
    {
        _members.Add(new(this, _members.Count));
        return _members[^1];
    }

    public SimulatedSilo MemberNamed(string name) => _members.Find(member => member.Name == name)!;

    public SimulatedSilo MemberOf(ClusterConfiguration epoch, ReplicaId replica) =>
        MemberNamed(epoch.Members[replica.Index].Name);

    public SimulatedSilo? MemberAt(int address) => _members.Find(member => member.Address == address);

    public int AddressOf(ClientId client) => _clients[client];

    /// <summary>Gives a new address to a member or a client.</summary>
    public int Attach(Action<int, ReadOnlyMemory<byte>> receive, ClientId? client = null)
    {
        _network.Attach(_addresses, receive);
        if (client is { } id)
            _clients.Add(id, _addresses);
        return _addresses++;
    }

    public void Send(int from, int to, ReadOnlyMemory<byte> envelope)
    {
        if (from == to || (MemberAt(from)?.IsCutOff != true && MemberAt(to)?.IsCutOff != true))
            _network.Send(from, to, envelope);
    }

    /// <summary>Repeats an action, at intervals that vary around the given one.</summary>
    public void Every(TimeSpan interval, Action action) =>
        Time.After(Random.Between(interval / 2, interval * 1.5), () =>
        {
            action();
            Every(interval, action);
        });

    /// <summary>
    /// The sources that a client can ask for later epochs: the reachable members of its known epoch, and sometimes the
    /// key thief.
    /// </summary>
    public IEnumerable<Source> SourcesFor(ClusterConfiguration known, bool isOnlyThief)
    {
        if (Thief is { } thief && (isOnlyThief || Random.Chance(200)))
            yield return from => thief.ForgePage(from, mayBeginTrue: !isOnlyThief);
        foreach (var member in known.Members.Select(listed => MemberNamed(listed.Name)))
        {
            if (!isOnlyThief && member is { IsCutOff: false, Entered: { } file })
                yield return file.PageFrom;
        }
    }

    public void Ask(Source source, long from, Action<EpochCertificate[]> then)
    {
        if (source(from) is not [_, ..] page)
            return;
        var json = EpochCertificate.EncodePage(page);
        Time.After(TimeSpan.FromMilliseconds(Random.Between(1, 10)), () => then(EpochCertificate.DecodePage(json)));
    }

    /// <summary>
    /// Checks the history of epochs that a node has learned from its own replica, a peer or its disk.
    /// </summary>
    public void OnLearned(SimulatedSilo member, ClusterFile file)
    {
        if (file.Current.Epoch <= Epoch)
        {
            Checker.RequireTrueHistory(member.Name, file);
            return;
        }

        Checker.Certified(member.Name, file);
        OnEpoch();
    }

    /// <summary>The node of a removed member says that its silo is no longer needed.</summary>
    public void OnSafeToStop(SimulatedSilo member)
    {
        var without = member.Entered!.Configurations.Reverse().TakeWhile(epoch => epoch.Find(member.Name) is null);
        Checker.Require(
            without.Any(epoch =>
                epoch.Members.Count(listed => MemberNamed(listed.Name).WorkedIn >= epoch.Epoch)
                >= epoch.Membership.Cluster.Quorum
            ),
            $"Handover: {member.Name} is called safe to stop, but no quorum has worked without it."
        );
        member.IsSafeToStop = true;
        Report.Count(EpochWitness.SilosSafeToStop);
    }

    /// <summary>Starts the faults of the boundary, if this is the last batch of an epoch.</summary>
    public void OnProposed(SimulatedSilo primary, long epoch, Batch batch)
    {
        if (epoch <= Ending || IsHealed || !batch.Requests.Any(request => LastRequests.Contains(request.Id)))
            return;
        Ending = epoch;
        var fault = Plan.Faults[Random.Between(0, Plan.Faults.Count - 1)];
        var delay = Random.Chance(300) ? TimeSpan.Zero : Random.Between(TimeSpan.Zero, 3 * Plan.Network.MaxDelay);
        var isCut = fault is BoundaryFault.CutOffPrimary or BoundaryFault.CutOffBackup or BoundaryFault.LoseProposal;
        if (isCut && _members.Exists(static member => member.IsCutOff))
            return; // with a second member cut off, the rest might lack a quorum
        if (fault == BoundaryFault.LoseProposal)
            CutOff(primary, until: epoch + 2);
        else
            Time.After(delay, Strike);

        void Strike()
        {
            var backups = Checker.History.Current.Members.Where(member => member.Name != primary.Name).ToArray();
            switch (fault)
            {
                case BoundaryFault.CrashPrimary:
                    primary.Crash();
                    break;
                case BoundaryFault.CrashAll:
                    CrashAll();
                    break;
                case BoundaryFault.CutOffPrimary:
                    CutOff(primary, until: epoch + Random.Pick(1, 2));
                    break;
                case BoundaryFault.CutOffBackup:
                    CutOff(MemberNamed(Random.Pick(backups).Name), until: epoch + 2);
                    break;
            }
        }
    }

    public void CrashAll() => _members.ForEach(static member => member.Crash());

    /// <summary>Runs events until a condition holds. Returns false if that takes too long.</summary>
    public bool RunUntil(Func<bool> isDone, TimeSpan? limit = null)
    {
        for (var end = Time.Now.Plus(limit ?? Limit); Time.Now < end && !isDone(); )
        {
            var next = Time.Now.Plus(TimeSpan.FromMilliseconds(10));
            while (Time.RunNext(next))
            {
                // The condition costs too much to ask after each event.
            }
        }

        return isDone();
    }

    public void Dispose() => Keys.Dispose();

    private static ProtocolOptions OptionsWith(int interval, int founders) =>
        new()
        {
            Cluster = new(founders),
            CheckpointInterval = interval,
            LogWindow = Math.Max(4, 2 * interval),
            MaxSessions = 256,
            RangeBytes = 4096,
            LargeDraftCalls = 2,
            MaxBatchDelay = TimeSpan.FromMilliseconds(2),
            RequestTimeout = TimeSpan.FromMilliseconds(300),
            StatusInterval = TimeSpan.FromMilliseconds(80),
            HeartbeatInterval = TimeSpan.FromMilliseconds(320),
            SilenceTimeout = TimeSpan.FromMilliseconds(300),
            ViewChangeTimeout = TimeSpan.FromMilliseconds(300),
            MaxViewChangeTimeout = TimeSpan.FromSeconds(2),
        };

    private ClusterFile Found()
    {
        Member[] founders = [.. Enumerable.Range(0, Plan.Founders).Select(_ => AddMember().Entry)];
        var founding = ClusterConfiguration.Found(
            founders,
            Plan.HasGrains ? $"{nameof(Counter)},{GrainCall.Service}" : nameof(Counter),
            Options,
            clients: [],
            ClusterConfiguration.BuiltInProgram
        );
        return _members.Aggregate(ClusterFile.Of(founding), (file, member) =>
            file.WithSignature(member.Name, SigningInput.Founding(founding).Sign(member.Admin))
        );
    }

    private void OnEpoch()
    {
        Thief?.OnEpoch();
        Faulty.OnEpoch();
    }

    private void Run()
    {
        OnEpoch();
        foreach (var member in _members)
            member.Install(Checker.History);
        foreach (var client in Clients)
        {
            client.Connect(Checker.History.Current);
            Every(TimeSpan.FromMilliseconds(60), client.Follow);
        }

        foreach (var writer in _writers)
            Every(TimeSpan.FromMilliseconds(50), () => Write(writer));
        if (Plan.HasLedger)
            Every(TimeSpan.FromMilliseconds(30), AskForReceipt);
        Every(TimeSpan.FromMilliseconds(60), Read);
        Every(TimeSpan.FromMilliseconds(20), Administrators.Poll);
        if (Careless is not null)
            Every(TimeSpan.FromMilliseconds(20), Careless.Poll);
        Every(TimeSpan.FromMilliseconds(500), () => _members.ForEach(Faulty.Redraw));
        if (Grains is not null)
            Every(TimeSpan.FromMilliseconds(60), () => CallAndCrash(Grains));
        Grains?.CreateAssets();
        _reader.StaysBehind = true;
        RunUntil(() => Administrators.IsDone);
        // The last handover has faults, too. It ends with the deletion of the old journal.
        RunUntil(() => Checker.History.Current.Members.All(listed => MemberNamed(listed.Name).Replica?.Epoch == Epoch));
        var end = Time.Now.Plus(TimeSpan.FromMilliseconds(300));
        RunUntil(() => Time.Now >= end);

        Heal();
        Checker.Require(
            RunUntil(() =>
                Administrators.IsDone && Careless?.IsDone != false && !Clients.Any(static caller => caller.IsBusy)
            ),
            "Liveness: a call or a change does not end."
        );
        RequireProgress();
        Grains?.RequireDrained();
        Checker.Require(RunUntil(HasSettled), $"Liveness: not all members reach the value {Checker.Value}.");
        Grains?.RequireFinalState();
        _members.ForEach(silo => Faulty.Set(silo, isFaulty: true)); // the last call must succeed despite the faults
        RequireProgress();
        Grains?.RequireProgress();
    }

    private void RequireProgress()
    {
        _writers[1].Add(++_lastAmount, others: []);
        Checker.Require(RunUntil(() => !_writers[1].IsBusy), "Liveness: the last epoch executes nothing.");
    }

    private void CallAndCrash(GrainWorkload grains)
    {
        if (IsHealed)
            return;
        grains.CallAtRandom();
        if (Random.Chance(40))
            Random.Pick([.. _members]).Crash();
    }

    private bool HasSettled() =>
        _members.TrueForAll(member =>
            Checker.History.Current.Find(member.Name) is null
                ? member
                    is { Standing: MemberStanding.Removed, IsSafeToStop: true }
                        or { Standing: MemberStanding.Joining }
                : member.Replica is { } replica
                    && replica.Epoch == Epoch
                    && replica.Value == Checker.Value
                    && replica.Grains?.IsUpToDate != false
        );

    private void Write(EpochClient writer)
    {
        if (writer.IsBusy || IsHealed)
            return;
        // The first writer sometimes hears no reply before the next epoch.
        if (writer == _writers[0] && Random.Chance(200))
            writer.DeafUpTo = writer.Configuration.Epoch;
        if (Random.Chance(250))
            writer.Read();
        else
            writer.Add(++_lastAmount, Plan.HasLedger ? FillLedger() : []);
    }

    /// <summary>Makes operations that leave the counter alone, so that a short run fills many tiles.</summary>
    private (string Service, byte[] Operation)[] FillLedger() =>
        [
            .. Enumerable.Repeat((nameof(Counter), Counter.Add(0)), Random.Between(0, 200)),
            (ILedger.ServiceName, new EraseBody(DrawIndex() - 1).Encode()),
        ];

    private void AskForReceipt() => _writers[Random.Between(0, Writers - 1)].AskForReceipt(DrawIndex());

    /// <summary>
    /// Draws a ledger index: that of the oldest, the newest or a random retained entry, or the next unused index.
    /// </summary>
    private long DrawIndex()
    {
        var (first, count) = Ledger!.Range;
        return Random.Pick(first, Random.Between((int)first, (int)count), Math.Max(0, count - 1), count);
    }

    /// <summary>
    /// Reads in the epoch that the reader knows. The reader catches up only once it is at least two epochs behind.
    /// </summary>
    private void Read()
    {
        if (_reader.IsBusy || IsHealed)
            return;
        _reader.StaysBehind = Epoch < _reader.Configuration.Epoch + 2 || Random.Chance(400);
        _reader.Read();
    }

    /// <summary>
    /// Disconnects a member until the cluster reaches epoch <paramref name="until"/>, but at most for 2 s.
    /// </summary>
    private void CutOff(SimulatedSilo member, long until)
    {
        var end = Time.Now.Plus(TimeSpan.FromSeconds(2));
        Poll();

        void Poll()
        {
            member.IsCutOff = Epoch < until && Time.Now < end && !IsHealed;
            if (member.IsCutOff)
                Time.After(TimeSpan.FromMilliseconds(400), Poll);
        }
    }

    private void Heal()
    {
        (IsHealed, Thief, _reader.StaysBehind, _writers[0].DeafUpTo) = (true, null, false, -1);
        _links.Heal();
        _members.ForEach(member => Faulty.Set(member, isFaulty: false));
    }
}

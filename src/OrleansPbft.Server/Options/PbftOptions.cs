namespace OrleansPbft;

/// <summary>The section <c>Pbft</c> of the configuration. The settings of the protocol must be the same for all replicas.</summary>
/// <remarks>
/// <para>A local cluster runs all replicas in one process. In any other cluster, each silo runs the replica of one
/// member, and reads the agreed settings from the cluster file in that member's folder.</para>
/// <para>The protocol's time-outs and limits have no properties, because they are tuning. Set them in the
/// configuration (see <c>pbft docs options</c>).</para>
/// </remarks>
public sealed class PbftOptions
{
    internal const string Section = "Pbft";

    /// <summary>
    /// The subsections that are not bound to this class, because <see cref="EndpointSettings"/> or the console reads
    /// them.
    /// </summary>
    internal static readonly string[] ForeignSections = ["Client", "Http", "Links", "Silos"];

    /// <summary>n, the number of replicas.</summary>
    /// <value>4 by default; 4 to 64, or 1 for development. Four replicas survive one Byzantine replica.</value>
    public int Replicas { get; set; } = 4;

    /// <summary>The services to replicate, from <see cref="PbftServices"/>. Its setting is <c>Pbft:Service</c>.</summary>
    /// <value>By default the grains if the application has replicated grains, and otherwise the key-value store.</value>
    public IReadOnlyList<string> Services { get; set; } = [];

    /// <summary>
    /// The only clients that may assign names and roles. A local cluster's id covers them, so they cannot change
    /// after the first start. A member reads them from its cluster file. The setting is <c>Pbft:RoleAuthority</c>.
    /// </summary>
    /// <value>Empty by default, so nobody can have roles.</value>
    public IReadOnlyList<RoleAuthorityOptions> RoleAuthorities { get; set; } = [];

    /// <summary>
    /// How many MiB of the ledger each replica retains (see <c>pbft docs receipts</c>). 0 disables the ledger. An
    /// existing cluster cannot change it from or to 0.
    /// </summary>
    /// <value>0 by default.</value>
    public int LedgerMiB
    {
        get => Protocol.LedgerMiB;
        set => Protocol.LedgerMiB = value;
    }

    /// <summary>The quota of the state in MiB. From this size on, calls that would enlarge the state are refused.</summary>
    /// <value>8,192 by default; 1 or more.</value>
    public int MaxStateMiB
    {
        get => Protocol.MaxStateMiB;
        set => Protocol.MaxStateMiB = value;
    }

    /// <summary>How long a grain call with an id can be repeated without running again. A change applies to later calls.</summary>
    /// <value>86,400 (a day) by default; 60 or more.</value>
    public int CallIdRetentionSeconds
    {
        get => Protocol.CallIdRetentionSeconds;
        set => Protocol.CallIdRetentionSeconds = value;
    }

    /// <summary>
    /// The services to replicate, separated by commas. By default <c>Grains</c> if the program has replicated grains,
    /// otherwise <c>KeyValueStore</c>.
    /// </summary>
    [Setting]
    internal string Service
    {
        get => string.Join(',', Services);
        set => Services = value.Length == 0 ? [] : value.Split(',');
    }

    /// <summary>
    /// The removals that a new build of a local cluster may make, separated by commas, or <c>*</c> for all (see
    /// <c>pbft docs upgrades</c>). Other clusters ignore it.
    /// </summary>
    [Setting]
    internal string AllowRemovals
    {
        get => string.Join(',', AllowedRemovals);
        set => AllowedRemovals = value.Length == 0 ? [] : value.Split(',');
    }

    /// <summary>
    /// The ids of the clients that may assign names and roles, separated by commas. Or domains such as
    /// <c>domain=bank keys=ID roles=teller</c>, separated by semicolons (see <c>pbft docs domains</c>). A local cluster
    /// with journals cannot change it.
    /// </summary>
    [Setting]
    internal string RoleAuthority
    {
        get => string.Join("; ", RoleAuthorities.Select(static authority => authority.ToSetting()));
        set
        {
            if (RoleAuthorityList.TryParse(value, out var list, out var problem))
                RoleAuthorities = RoleAuthorityOptions.Of(list);
            else
                ConfigurationProblems.Add(RoleAuthorityOptions.Malformed + problem);
        }
    }

    /// <summary>How long a replica uses one session key, from which its MAC keys are derived.</summary>
    /// <value>1 h by default; 1 s to 7 days. Replicas may use different values.</value>
    [Setting]
    internal TimeSpan SessionKeyLifetime { get; set; } = TimeSpan.FromHours(1);

    /// <summary>
    /// The settings of the protocol itself. In the configuration they are keys of the section <c>Pbft</c>, as in
    /// <c>Pbft:CheckpointInterval</c>.
    /// </summary>
    /// <value>The defaults of <see cref="ProtocolOptions"/>. <see cref="Replicas"/> overrides the cluster size.</value>
    [Setting]
    internal ProtocolOptions Protocol { get; set; } = new() { Cluster = new(4) };

    /// <summary>
    /// How long the HTTP API and client grains wait for f + 1 equal replies. Orleans' <c>ResponseTimeout</c> (30 s)
    /// also limits a client grain's call.
    /// </summary>
    /// <value>20 s by default; above 0, at most 1 h.</value>
    [Setting]
    internal TimeSpan ClientTimeout { get; set; } = TimeLimits.Client;

    /// <summary>
    /// The directory for the replicas' journals, stored state and voting keys. <c>PbftHost.Run</c> uses
    /// <c>pbft-data</c> in the working directory, and a member uses <c>journal</c> in its folder.
    /// <c>AddPbftLocalCluster</c> has no default. With <c>:memory:</c>, each start makes a new local cluster that
    /// stores nothing.
    /// </summary>
    /// <remarks>The journals let all replicas restart without losing data.</remarks>
    /// <value>
    /// For a local cluster, a path relative to the working directory, or <see cref="InMemory"/>. For a member, a path
    /// relative to its folder.
    /// </value>
    public string JournalDirectory { get; set; } = "";

    /// <summary>
    /// Whether a local cluster is founded if its <see cref="JournalDirectory"/> has none. Set it only for the first
    /// start, so that a wrong folder or a missing volume stops the silo. Other clusters ignore it.
    /// </summary>
    /// <value>True by default in the Development environment, false in every other.</value>
    /// <remarks>
    /// It has no setting, which could stay in a file. <see cref="PbftHost.Run"/> sets it for the argument <c>--new-cluster</c>.
    /// </remarks>
    [CodeOnly]
    public bool AllowNewCluster { get; set; }

    /// <summary>
    /// The <see cref="JournalDirectory"/> of a local cluster that stores nothing, for tests and demonstrations. Each
    /// start makes a new, empty cluster.
    /// </summary>
    public const string InMemory = ":memory:";

    /// <summary>
    /// The stored data that a new build of a local cluster may remove, such as retired fields. A build that removes
    /// unlisted data fails to start, and prints the names. Other clusters ignore this setting: their members vote.
    /// </summary>
    /// <value>
    /// Names such as <c>field:Account.0</c> and <c>type:Applicant</c>, or <c>*</c> for all. A value that a
    /// migration reads also needs a choice, such as <c>keep-past:field:Account.0</c> or <c>hide-past:field:Account.0</c>.
    /// Empty by default. The setting is <c>Pbft:AllowRemovals</c>.
    /// </value>
    public IReadOnlyList<string> AllowedRemovals { get; set; } = [];

    /// <summary>About how many MiB of state a replica caches for each service, such as all grains together.</summary>
    /// <remarks>Replicas may use different values.</remarks>
    /// <value>64 by default; 1 or more.</value>
    public int StateCacheMiB { get; set; } = 64;

    /// <summary>The settings for traces and metrics.</summary>
    public TelemetryOptions Telemetry { get; set; } = new();

    /// <summary>The address for probes and for Prometheus.</summary>
    public MonitoringOptions Monitoring { get; set; } = new();

    /// <summary>Fault injection, for tests and demonstrations.</summary>
    public FaultInjectionOptions FaultInjection { get; set; } = new();

    /// <summary>The problems that were found while the configuration was read.</summary>
    internal List<string> ConfigurationProblems { get; } = [];

    internal bool HasChosenStorage => !string.IsNullOrWhiteSpace(JournalDirectory);

    internal string? JournalDirectoryProblem => TypedPath.FindProblem(nameof(JournalDirectory), JournalDirectory);

    internal bool HasJournals =>
        HasChosenStorage && !JournalDirectory.Equals(InMemory, StringComparison.OrdinalIgnoreCase);

    /// <summary>Makes the exception with which a silo refuses its configuration.</summary>
    internal static OptionsValidationException Invalid(IEnumerable<string> problems) =>
        new(Section, typeof(PbftOptions), problems);

    /// <summary>Reads the section, and keeps its problems for the validator.</summary>
    /// <param name="defaults">Sets the values that the section overrides.</param>
    internal void Bind(IConfiguration configuration, IHostEnvironment environment, Action<PbftOptions>? defaults = null)
    {
        AllowNewCluster = FaultInjection.Enabled = environment.IsDevelopment();
        defaults?.Invoke(this);
        StrictConfiguration.Bind(configuration, Section, this, ConfigurationProblems, ForeignSections);
        ConfigurationProblems.AddRange(ClientSettings.FindProblems(configuration.AsEnumerable()));
    }

    /// <summary>The settings of the protocol, for a local cluster of <see cref="Replicas"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">A cluster cannot have that many replicas.</exception>
    internal ProtocolOptions ToProtocolOptions() => Protocol with { Cluster = new(Replicas) };
}

/// <summary>The section <c>Pbft:Telemetry</c>.</summary>
public sealed class TelemetryOptions
{
    /// <summary>Whether spans are printed, in the Development environment only.</summary>
    /// <value>False by default.</value>
    /// <remarks>Only a silo that <see cref="PbftHost.Run"/> hosts applies this setting.</remarks>
    public bool Console { get; set; }

    /// <summary>The share of requests without a trace context that the console or <c>PbftHost.Run</c> traces.</summary>
    /// <value>0.01 by default, which is 1 %. From 0 (none) to 1 (all).</value>
    /// <remarks>Only a silo that <see cref="PbftHost.Run"/> hosts applies this setting.</remarks>
    public double SampleRatio { get; set; } = 0.01;

    /// <summary>Whether replicas record what <c>/v1/traces</c>, <c>/v1/events</c> and <c>/v1/live</c> show.</summary>
    /// <value>True by default. Recording uses about 1 MB for each replica at n = 4, and 3 MB at n = 64.</value>
    public bool Recorder { get; set; } = true;
}

/// <summary>The section <c>Pbft:Monitoring</c>.</summary>
public sealed class MonitoringOptions
{
    /// <summary>Where the silo serves its health and <c>/metrics</c> to anybody, such as <c>http://0.0.0.0:9464</c>.</summary>
    /// <value>
    /// An address such as http://0.0.0.0:9464, or several separated by ';'. Empty by default, which turns this server
    /// off.
    /// </value>
    public string Urls { get; set; } = "";
}

/// <summary>The section <c>Pbft:FaultInjection</c>.</summary>
public sealed class FaultInjectionOptions
{
    /// <summary>Whether faults can be injected into replicas. The Development environment turns this on.</summary>
    /// <value>True by default in the Development environment, false in every other.</value>
    public bool Enabled { get; set; }

    /// <summary>How far <c>PbftHost.Run</c> sets the silo's clock ahead, or behind if negative.</summary>
    /// <value>0 by default; at most one day, ahead or behind. Needs <see cref="Enabled"/>.</value>
    /// <remarks>Only a silo that <see cref="PbftHost.Run"/> hosts applies this setting.</remarks>
    [Setting]
    internal TimeSpan ClockOffset { get; set; }

    internal static bool IsInRange(TimeSpan clockOffset) => Math.Abs(clockOffset.TotalDays) <= 1;
}

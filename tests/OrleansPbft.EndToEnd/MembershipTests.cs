using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Administrators change members, keys, options and code with the console, while clients keep working.
/// </summary>
/// <remarks>These tests run alone, because up to eight silos leave other tests no processor time.</remarks>
[Collection(nameof(MembershipTests))]
[CollectionDefinition(nameof(MembershipTests), DisableParallelization = true)]
public sealed class MembershipTests(ITestOutputHelper output) : IDisposable
{
    private const int UpgradeExitCode = 3;

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-builds-");

    public void Dispose() => _builds.Delete(recursive: true);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_member_is_replaced_under_load_and_a_silo_that_was_down_catches_up_by_itself()
    {
        // The console and members 1, 2 and 4 use the sockets and TLS settings of Windows and macOS. While members 0 and
        // 3 are down, those three are the whole federation.
        await using var federation = await Federation.CreateAsync(
            Federation.SmallWindow,
            Federation.Quick,
            environment: [(PortableNetwork.Variable, "1")]
        );
        federation.EnvironmentOf = static member => [(PortableNetwork.Variable, member is 0 or 3 ? "0" : "1")];
        await federation.StartAllAsync();
        await federation[1].SaidAsync("The link to replica 2", "is open (Tls12, portable sockets)");
        await federation[2].SaidAsync("The link to replica 0", "is open (Tls12, portable sockets)");
        if (OperatingSystem.IsLinux())
            await federation[0].SaidAsync("The link to replica 3", "is open (Tls13, epoll sockets)");
        await using var load = federation.BeginLoad(clients: 2);

        var newcomer = await federation.PrepareMemberAsync(4);
        await federation.StartAsync(4);
        await federation.DecideAsync([1, 2, 3], "members", "replace", "replica-0", newcomer);
        await federation[0].SaidAsync("This silo is safe to stop");
        await federation.KillAsync(0);
        await federation.CaughtUpAsync(4);
        await federation.KillAsync(3);
        await federation.AdministerAsync(1, "members", "rotate", "voting");
        await federation.AdministerAsync(4, "members", "rotate", "voting");
        await federation.StartAsync(3);

        await federation[3].SaidAsync("This silo runs r2 of epoch 3");
        Assert.False(File.Exists(Path.Combine(federation.JournalOf(0), ConfigFolder.VotingKey)));
        await load.GoesOnAsync();
        await federation.EndAsync(load);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_of_an_Orleans_cluster_that_missed_a_new_identity_key_joins_again()
    {
        await using var silos = await Federation.CreateAsync(isOneOrleansCluster: true);
        await silos.StartAllAsync();
        await silos.KillAsync(3);
        await silos.PrepareMemberAsync(4);
        await using (var early = silos.BeginAnother(4))
        {
            Assert.Equal(1, await early.ExitAsync());
            Assert.Contains("replica-4 is not a member yet", early.Errors, StringComparison.Ordinal);
        }

        await silos.DecideAsync([0, 1, 2], "members", "rotate", "identity");
        await silos.StartAsync(3);

        await silos[3].SaidAsync("This silo runs r3 of epoch 1");
        await silos.SettledAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_change_waits_for_a_silo_that_went_down_while_it_was_being_approved()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync();
        await federation.AdministerAsync(0, "members", "add", await federation.PrepareMemberAsync(4));
        await federation.KillAsync(3);

        await federation.AdministerAsync(1, "members", "approve", "replica-0-1");
        var approved = await federation.AdministerAsync(2, "members", "approve", "replica-0-1");

        Assert.EndsWith("replica-3", approved.GetProperty("needs").GetString(), StringComparison.Ordinal);
        Assert.Equal(0, (await federation.AskAsync("put", "a", "1")).ExitCode);
        await federation.StartAsync(3);
        await federation[3].SaidAsync("This silo runs r3 of epoch 1");
        Assert.Equal(0, (await federation.AskAsync("put", "a", "2")).ExitCode);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task An_unreachable_address_affects_only_its_member()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync();

        foreach (var address in new[] { "0.0.0.0:1", "xn--a.invalid:7000" })
        {
            await federation.DecideAsync([0, 1, 2], "members", "move", "replica-3", address);
            Assert.Equal(0, (await federation.AskAsync("put", "a", address)).ExitCode);
        }

        await federation.DecideAsync(
            [0, 1, 2],
            "members",
            "move",
            "replica-3",
            $"{federation.File.Current.Members[3].Address}"
        );
        await federation.SettledAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_lost_identity_key_is_replaced()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync(without: 3);
        File.Delete(federation.PathOf("replica-3", ConfigFolder.IdentityKey));
        await federation.AdministerAsync(3, "members", "rotate", "identity");
        foreach (var member in new[] { 0, 1 })
            await federation.AdministerAsync(member, "members", "approve", "replica-3-1");

        await federation.StartAsync(3);

        await federation[3].SaidAsync("This silo runs r3 of epoch 1");
        await federation.SettledAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_raised_limit_takes_effect()
    {
        await using var federation = await Federation.CreateAsync();
        await federation.StartAllAsync();

        await federation.DecideAsync(
            [0, 1, 2],
            "members",
            "propose",
            "--option",
            "MaxResultBytes=3000000",
            "--option",
            "MaxSessionReplyBytes=12000000"
        );

        await federation.SettledAsync();
    }

    /// <summary>
    /// Also prints how long each change delayed a caller, and for comparison the delay that a frozen primary causes.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Nightly")]
    public async Task No_call_fails_while_the_founding_members_keys_and_code_are_replaced(bool isOneOrleansCluster)
    {
        Requires.Unix("signals");
        var first = await SiloBuild.BuildAsync(_builds, "first", TransferLoad.FirstVersion, "1.0.0");
        var second = await SiloBuild.BuildAsync(_builds, "second", TransferLoad.SecondVersion, "2.0.0");
        await using var cluster = await Federation.CreateAsync(
            ["--service", "Grains"],
            isOneOrleansCluster: isOneOrleansCluster,
            program: first
        );
        await cluster.StartAllAsync();
        var history = new History();
        await using var load = new TransferLoad(cluster, history, timeout: SafetyNet.Limit / 2);
        load.Start();
        await load.GoesOnAsync();
        await cluster[0].SaidAsync("of epoch 1"); // epoch 1 records the program in the configuration
        await load.GoesOnAsync();
        var frozen = await FreezePrimaryAsync(cluster, load);
        output.WriteLine($"a frozen primary: {frozen.TotalSeconds:F2} s");

        List<int> members = [0, 1, 2, 3];
        foreach (var joining in new[] { 4, 5, 6 })
        {
            await ChangeAsync(members[0], "members", "add", await cluster.PrepareMemberAsync(joining));
            await JoinAsync(joining);
        }

        foreach (var leaving in new[] { 0, 1, 2 })
        {
            await ChangeAsync(members[^1], "members", "remove", $"replica-{leaving}");
            await RetireAsync(leaving);
        }

        await ChangeAsync(members[^1], "members", "replace", "replica-3", await cluster.PrepareMemberAsync(7));
        await RetireAsync(3);
        await JoinAsync(7);

        var before = KeysOf(cluster, 7);
        foreach (var member in members)
        {
            await ChangeAsync(member, "members", "rotate", "admin");
            await ChangeAsync(member, "members", "rotate", "identity");
            await cluster.AdministerAsync(member, "members", "rotate", "voting");
            await ReportAsync("members rotate voting");
        }

        Assert.Empty(KeysOf(cluster, 7).Intersect(before));
        await ChangeAsync(members[0], "members", "propose", "--option", "MaxResultBytes=200000");
        await UpgradeAsync(cluster, members, second);
        await ReportAsync("upgrade");

        // The folder of this client has the founding document, but no founder is left to tell it of the later epochs.
        File.Copy(
            cluster.PathOf("replica-7", ConfigFolder.Cluster),
            cluster.PathOf("client", ConfigFolder.Cluster),
            overwrite: true
        );
        Assert.StartsWith(
            "2",
            (await cluster.AskAsync("call", "Account", "0", "Version")).Output,
            StringComparison.Ordinal
        );
        await load.EndAsync();
        Assert.DoesNotContain(history.Operations, static operation => operation.Outcome != Outcome.Ok);
        Assert.Empty(TransferLoad.Check(history.Operations));
        await cluster.SettledAsync();
        output.WriteLine($"{load.Writes} payments, {(await cluster.StatusAsync()).Epoch} epochs");

        async Task ChangeAsync(int proposer, params string[] proposal)
        {
            await load.GoesOnAsync(); // excludes the new silo's start from the measured delay
            var quorum = (await cluster.StatusAsync()).Quorum;
            await cluster.DecideAsync([proposer, .. members.Except([proposer]).TakeLast(quorum - 1)], proposal);
            await ReportAsync(string.Join(' ', proposal.TakeWhile(static word => !Path.IsPathRooted(word))));
        }

        async Task ReportAsync(string change)
        {
            var slowest = await load.GoesOnAsync();
            output.WriteLine($"{change}: {slowest.TotalSeconds:F2} s, {slowest / frozen:F2} times as long");
        }

        async Task JoinAsync(int member)
        {
            await cluster.StartAsync(member);
            await cluster.CaughtUpAsync(member);
            members.Add(member);
        }

        async Task RetireAsync(int member)
        {
            await cluster[member].SaidAsync("This silo is safe to stop");
            if (!isOneOrleansCluster)
                cluster[member].Signal(ProgramProcess.Terminate);
            Assert.Equal(0, await cluster[member].ExitAsync());
            await cluster.KillAsync(member);
            members.Remove(member);
        }
    }

    private static PublicKey[] KeysOf(Federation cluster, int member) =>
        [
            .. ClusterFile
                .Load(cluster.PathOf($"replica-{member}", ConfigFolder.Cluster))
                .Current.Members.SelectMany(static listed => listed.Keys),
        ];

    private static async Task<TimeSpan> FreezePrimaryAsync(Federation cluster, TransferLoad load)
    {
        var primary = (await cluster.StatusAsync()).Primary;
        cluster[primary].Signal(ProgramProcess.Stop);
        var slowest = await load.GoesOnAsync();
        cluster[primary].Signal(ProgramProcess.Continue);
        await cluster.CaughtUpAsync(primary);
        return slowest;
    }

    private static async Task UpgradeAsync(Federation cluster, List<int> members, string program)
    {
        foreach (var member in members)
            await cluster.AdministerAsync(member, "cluster", "upgrade", "check", "--", "dotnet", program);
        cluster.Program = program;
        await cluster.KillAsync(members[^1]); // this one restarts with the new build too early
        await cluster.StartAsync(members[^1]);
        var supervisors = Task.WhenAll(
            members[..^1]
                .Select(async member =>
                {
                    Assert.Equal(UpgradeExitCode, await cluster[member].ExitAsync());
                    await cluster.KillAsync(member);
                    await cluster.StartAsync(member);
                })
        );
        var id = (await cluster.AdministerAsync(members[0], "cluster", "upgrade", "propose"))
            .GetProperty("id")
            .GetString()!;
        foreach (var member in members[1..3])
            await cluster.AdministerAsync(member, "members", "approve", id);
        await supervisors;
    }
}

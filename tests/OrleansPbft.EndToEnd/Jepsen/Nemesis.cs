using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>Inflicts the faults of each round, heals them, and waits until the cluster has recovered.</summary>
internal sealed partial class Nemesis(Testbed testbed, History history, Workload[] workloads, Action<string> report)
{
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(5);

    private readonly ConcurrentQueue<FaultSpan> _spans = [];

    public FaultSpan[] Spans => _spans.ToArray();

    /// <summary>How often Byzantine replicas did what no correct one does.</summary>
    public long ByzantineActs { get; private set; }

    /// <summary>How often replicas have logged that they repaired their states.</summary>
    public long Repairs { get; private set; }

    /// <summary>The rounds in which a silo refused a grain method, because two kills had hit that method.</summary>
    public List<(TimeSpan Began, TimeSpan Ended)> Quarantines { get; } = [];

    public async Task RunAsync(Round round)
    {
        var roundBegan = history.Now;
        var epoch = testbed.Newest().Current.Epoch;
        int? liar = round.Liar is { } member ? testbed.ReplicaOf(member) : null;
        foreach (var newcomer in round.Faults.Select(static fault => fault.Newcomer).OfType<int>())
            await testbed.AddNewcomerAsync(newcomer);

        if (Array.Find(round.Faults, static fault => fault.Kind == FaultKind.Byzantine) is { } byzantine)
        {
            // The correct replicas must recover while the Byzantine replica keeps misbehaving.
            await InflictAsync(round, byzantine, async () =>
            {
                await Task.WhenAll(
                    round.Faults.Except([byzantine]).Select(OverlapAsync).Append(SleepAsync(byzantine.Duration))
                );
                await RecoverAsync(except: byzantine.Targets);
            });
        }
        else
        {
            await Task.WhenAll(round.Faults.Select(OverlapAsync));
        }

        await RecoverAsync();
        await SleepAsync(Rest);
        await CheckLogsAsync(liar, roundBegan);

        async Task OverlapAsync(Fault fault)
        {
            await SleepAsync(fault.Delay);
            await InflictAsync(round, fault, () => fault.Kind switch
                {
                    FaultKind.Backup => BackUpAsync(round, fault),
                    FaultKind.Upgrade => UpgradeAsync(round, fault, epoch),
                    var kind when kind.ChangesMembers() => ChangeMembersAsync(round, fault, epoch),
                    _ => SleepAsync(fault.Duration),
                });
        }
    }

    /// <summary>Waits until the members say that they are ready, and each workload's writes succeed.</summary>
    public async Task RecoverAsync(params int[] except)
    {
        var began = history.Now;
        await Poll.UntilNoneAsync(
            async () =>
            {
                await testbed.RethrowAsync();
                var members = testbed.Nodes.Select(static node => node.Member).Except(except);
                return members
                    .Where(member =>
                        testbed.NewestProbeOf(member) is not { Readiness: Readiness.Ready } probe || probe.Sent < began
                    )
                    .Select(member => $"Recovery: silo {member} is not ready: {testbed.NewestProbeOf(member)}")
                    .FirstOrDefault();
            },
            Testbed.RecoveryLimit
        );
        foreach (var workload in workloads)
            await workload.GoesOnAsync(Testbed.RecoveryLimit);
        report($"recovered after {(history.Now - began).TotalSeconds:F1} s");
    }

    private static Task SleepAsync(TimeSpan time) => Task.Delay(time, TestContext.Current.CancellationToken);

    private async Task InflictAsync(Round round, Fault fault, Func<Task> meanwhile)
    {
        var heal = await InjectAsync(fault);
        var began = history.Now;
        report($"  start {fault}");
        try
        {
            await meanwhile();
        }
        finally
        {
            _spans.Enqueue(new(began, history.Now, fault, round));
        }

        await heal();
        report($"  stop  {fault}");
    }

    /// <summary>Begins a fault, and returns how to heal it.</summary>
    private async Task<Func<Task>> InjectAsync(Fault fault)
    {
        switch (fault.Kind)
        {
            case var kind when kind.IsPartition():
                await testbed.Network.CutAsync(fault.Cuts);
                return testbed.Network.HealAsync;
            case FaultKind.Kill:
                await EachAsync(static node => node.KillAsync());
                return () => EachAsync(static node => node.StartAsync());
            case FaultKind.PowerFailure:
                await EachAsync(static node => node.KillAsync());
                await EachAsync(static async node => node.Disk.Fail());
                return () => EachAsync(RebootAsync);
            case FaultKind.Pause:
                await EachAsync(static node => node.SignalAsync(ProgramProcess.Stop));
                return () => EachAsync(static node => node.SignalAsync(ProgramProcess.Continue));
            case FaultKind.ClockStep:
                await EachAsync(async node => node.SetClock(fault.ClockOffset));
                return () => EachAsync(static async node => node.SetClock(TimeSpan.Zero));
            case FaultKind.FailingDisk:
                await EachAsync(static async node => node.Disk.Fail());
                return () => EachAsync(RebootAsync);
            case FaultKind.HangingDisk:
                await EachAsync(static node => node.Disk.FreezeAsync());
                return () => EachAsync(static node => node.Disk.ThawAsync());
            case FaultKind.LostDisk:
                await EachAsync(static node => node.KillAsync());
                await EachAsync(static node => node.Disk.ReplaceAsync());
                return () => EachAsync(DeclareLostAsync);
            case FaultKind.Byzantine:
                await testbed.SetFaultAsync(
                    fault.Targets[0],
                    fault.Mode!.Replace("<client>", ClientId(), StringComparison.Ordinal)
                );
                return async () => ByzantineActs += await testbed.ClearFaultAsync(fault.Targets[0]);
            case FaultKind.DamagedState:
                await EachAsync(static node => node.KillAsync());
                await EachAsync(static async node => node.DamageState());
                return () => EachAsync(static node => node.StartAsync());
            default: // an operator's procedure, which needs no healing
                return static () => Task.CompletedTask;
        }

        // A clock step may outlast a member that leaves.
        Task EachAsync(Func<Node, Task> action) =>
            Task.WhenAll(testbed.Nodes.Where(node => fault.Targets.Contains(node.Member)).Select(action));

        static async Task RebootAsync(Node node)
        {
            await node.KillAsync();
            await node.Disk.RepairAsync();
            await node.StartAsync();
        }
    }

    private string ClientId()
    {
        using var key = KeyFile.Load(testbed.Federation.PathOf("client", ConfigFolder.ClientKey));
        return key.PublicKey.ClientId.ToString();
    }

    /// <summary>Makes a backup as soon as the other faults allow it. It must have all that was acknowledged before.</summary>
    private async Task BackUpAsync(Round round, Fault fault)
    {
        var (before, attempt) = (history.Operations, 0);
        var (backup, lines) = (testbed.Federation.PathOf("backup.pbft"), testbed.Federation.PathOf("backup.jsonl"));
        int[] staying =
        [
            .. round.Members.Except(
                round
                    .Faults.Where(static fault => fault.Kind.ChangesMembers())
                    .SelectMany(static fault => fault.Targets)
            ),
        ];
        await RetryAsync(fault, () =>
            AdministerAsync($"replica-{staying[attempt++ % staying.Length]}", "backup", "--out", backup)
        );
        var (exitCode, output) = await RunConsoleAsync("backup", "export", backup, "--out", lines);
        Assert.True(exitCode == 0, $"Backups: {output}");
        var balances = File.ReadLines(lines)
            .Select(static line => JsonElement.Parse(line))
            .Where(static row =>
                row.TryGetProperty("key", out var key)
                && key.GetString()!.StartsWith("Account/", StringComparison.Ordinal)
            )
            .ToDictionary(
                static row => row.GetProperty("key").GetString()!["Account/".Length..],
                static row => row.GetProperty("json").GetProperty("state").GetProperty("1").GetInt64()
            );
        Assert.Empty(TransferLoad.FindMissing(before, balances, "Backups"));
        Assert.Equal(
            0,
            balances.Where(static balance => char.IsDigit(balance.Key[0])).Sum(static balance => balance.Value)
        );
        File.Delete(backup);
        File.Delete(lines);
    }

    private async Task UpgradeAsync(Round round, Fault fault, long epoch)
    {
        var program = testbed.NextProgram;
        foreach (var member in round.Members)
            await RetryAsync(fault, () =>
                AdministerAsync($"replica-{member}", "cluster", "upgrade", "check", "--", "dotnet", program)
            );
        await DecideAsync(round, fault, epoch, ["cluster", "upgrade", "propose"]);
        // A silo that is still ready has not ended yet.
        await Poll.UntilNoneAsync(
            async () =>
                (await testbed.Federation.StatusAsync()).Replicas.FirstOrDefault(static replica =>
                    replica.State != "Normal"
                )
                    is { } late
                    ? $"Recovery: {late.Member} is {late.State} after the upgrade."
                    : null,
            Testbed.RecoveryLimit
        );
    }

    private static Task RetryAsync(Fault fault, Func<Task<(int ExitCode, string Output)>> command) =>
        Poll.UntilNoneAsync(
            async () => await command() is (not 0, var output) ? $"Recovery: {fault} fails: {output}" : null,
            Testbed.RecoveryLimit
        );

    private async Task ChangeMembersAsync(Round round, Fault change, long epoch)
    {
        string[] leaving = [.. change.Targets.Select(static member => $"replica-{member}")];
        string[] joining = change.Newcomer is { } newcomer
            ? [testbed.Federation.PathOf($"replica-{newcomer}", ConfigFolder.Member)]
            : [];
        var command =
            leaving is [] ? "add"
            : joining is [] ? "remove"
            : "replace";
        await DecideAsync(round, change, epoch, ["members", command, .. leaving, .. joining]);
        foreach (var member in change.Targets)
        {
            await testbed.SaidAsync(member, "This silo is safe to stop");
            await testbed.RemoveAsync(member);
        }
    }

    /// <summary>Proposes and approves a change with the console. Other faults may let each step fail, so it retries.</summary>
    private async Task DecideAsync(Round round, Fault change, long epoch, string[] propose)
    {
        string[] staying = [.. round.Members.Except(change.Targets).Select(static member => $"replica-{member}")];
        await Poll.UntilNoneAsync(
            async () =>
            {
                var (exitCode, output) = await AdministerAsync(staying[0], "members", "proposals");
                if (exitCode != 0)
                    return $"Recovery: {change} cannot read the proposals: {output}";
                var listed = JsonElement.Parse(output);
                if (listed.GetProperty("epoch").GetInt64() > epoch)
                    return null;
                if (listed.GetProperty("proposals").EnumerateArray().ToArray() is not [var proposal])
                    return $"Recovery: {change} is not proposed: {await AdministerAsync(staying[0], propose)}";
                var approvals = proposal.GetProperty("approvals").Deserialize<string[]>()!;
                foreach (var member in staying.Except(approvals).Take(round.Quorum - approvals.Length))
                    await AdministerAsync(member, "members", "approve", proposal.GetProperty("id").GetString()!);
                await SleepAsync(TimeSpan.FromSeconds(1));
                return $"Recovery: {change} is not decided: {proposal}";
            },
            Testbed.RecoveryLimit
        );
    }

    /// <summary>Gives a member a new journal directory as soon as the other faults leave a quorum, and starts its silo.</summary>
    private async Task DeclareLostAsync(Node node)
    {
        await Poll.UntilNoneAsync(
            async () =>
            {
                var (exitCode, output) = await AdministerAsync($"replica-{node.Member}", "members", "declare-lost");
                if (exitCode == 0)
                    return null;
                await node.Disk.ReplaceAsync(); // a failed attempt may leave a key that a retry would not replace
                return $"Recovery: the journal of {node.Member} cannot be declared lost: {output}";
            },
            Testbed.RecoveryLimit
        );
        await node.StartAsync();
    }

    private Task<(int ExitCode, string Output)> AdministerAsync(string member, params string[] arguments)
    {
        var folder = testbed.Federation.PathOf(member);
        return RunConsoleAsync(Federation.AddOptions(arguments, ["--config", folder, "--timeout", "30", "--json"]));
    }

    private async Task<(int ExitCode, string Output)> RunConsoleAsync(params string[] arguments)
    {
        await using var console = ProgramProcess.Start(
            "Client",
            arguments,
            ("Pbft__Client__Token", testbed.Token),
            ProgramProcess.Optimizing
        );
        var exitCode = await console.ExitAsync(Testbed.RecoveryLimit);
        return (exitCode, exitCode == 0 ? console.Output : console.Output + console.Errors);
    }

    /// <summary>No replica may diverge, and only the liar may be accused. Both can happen unseen by clients.</summary>
    private async Task CheckLogsAsync(int? liar, TimeSpan roundBegan)
    {
        foreach (var node in testbed.Nodes)
        {
            var faults = Spans.Count(span =>
                span.Fault.Kind.OccupiesNode() && span.Fault.Targets.Contains(node.Member)
            );
            foreach (var line in await node.ReadLogAsync())
            {
                if (faults >= 2 && line.Contains("is in quarantine", StringComparison.Ordinal))
                    Quarantines.Add((roundBegan, history.Now));
                Repairs += line.Contains("has repaired its state", StringComparison.Ordinal) ? 1 : 0;
                var isWronglyAccused =
                    Accusation().Match(line) is { Success: true } match && match.Groups[1].Value != $"{liar}";
                Assert.False(
                    isWronglyAccused || line.Contains("but a quorum certified another", StringComparison.Ordinal),
                    $"Logs: silo {node.Member} says: {line}"
                );
            }
        }
    }

    [GeneratedRegex(@"has evidence of a faulty replica: \w+ by r([0-9]+)")]
    private static partial Regex Accusation();
}

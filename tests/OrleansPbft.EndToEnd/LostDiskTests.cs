namespace OrleansPbft.EndToEnd;

/// <summary>
/// A silo whose disk was wiped has forgotten what it said. It learns in silence until it can contradict nothing, and
/// the others continue.
/// </summary>
[Trait("Category", "Long")]
public sealed class LostDiskTests
{
    [Fact]
    public async Task A_silo_that_lost_its_journal_learns_silently_and_then_takes_part_again()
    {
        await using var federation = await Federation.CreateAsync(
            keys: Federation.SmallWindow,
            settings: Federation.Quick
        );
        await federation.StartAllAsync();
        await using var load = federation.BeginLoad();
        await load.GoesOnAsync(60);

        await federation.LoseDiskAsync(2);
        await load.GoesOnAsync();
        await federation.StartAsync(2);
        await federation[2].SaidAsync("has no journal of earlier votes");
        await federation.KillAsync(2); // it must remember that it is recovering
        await federation.StartAsync(2);
        await federation[2].SaidAsync("takes part again beyond");
        await federation.CaughtUpAsync(2);

        await federation.KillAsync(0); // now there is no quorum without replica 2
        await load.GoesOnAsync();
        await federation.StartAsync(0);
        await federation.CaughtUpAsync(0);
        await federation.EndAsync(load);
        var (exitCode, said) = await Federation.RunAsync("journal", "verify", federation.JournalOf(2));
        Assert.True(exitCode == 0, said);
    }

    [Fact]
    public async Task A_cluster_that_started_on_empty_volumes_is_founded_by_following_the_warning()
    {
        const string OnVolume = "--Pbft:JournalDirectory=volume";
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(replica => federation.StartAsync(replica, OnVolume)));

        for (var replica = 0; replica < 4; replica++)
        {
            await federation[replica].SaidAsync("move the file 'founding'");
            await federation.KillAsync(replica);
            File.Move(
                Path.Combine(federation.JournalOf(replica), "founding"),
                federation.PathOf($"replica-{replica}", "volume", $"replica-{replica}", "founding")
            );
            await federation.StartAsync(replica, OnVolume);
        }

        Assert.Equal(0, (await federation.AskAsync("put", "deed", "mine")).ExitCode);
    }

    [Fact]
    public async Task Three_empty_disks_begin_no_second_history()
    {
        await using var federation = await Federation.CreateAsync(settings: Federation.Quick);
        await federation.StartAllAsync();
        Assert.Equal(0, (await federation.AskAsync("put", "deed", "mine")).ExitCode);
        await federation.SettledAsync();
        await federation.KillAllAsync();

        await Task.WhenAll(
            federation.StartAsync(0),
            StartElsewhereAsync(1),
            StartElsewhereAsync(2),
            StartElsewhereAsync(3)
        );

        await federation[3].SaidAsync("found neither its journal nor a bootstrap marker");
        // Another key: the outcome of a request that timed out is unknown, and it may execute once the disks are back.
        var (exitCode, _) = await Federation.RunAsync(
            "put",
            "claim",
            "theirs",
            "--config",
            federation.PathOf("client"),
            "--timeout",
            "3"
        );
        Assert.NotEqual(0, exitCode);
        Assert.Equal(
            ["Recovering", "Recovering", "Recovering"],
            (await federation.StatusAsync()).Replicas.Skip(1).Select(static replica => replica.State)
        );

        await federation.KillAllAsync();
        await federation.StartAllAsync();
        Assert.StartsWith("deed = mine", (await federation.AskAsync("get", "deed")).Output, StringComparison.Ordinal);

        Task StartElsewhereAsync(int replica) => federation.StartAsync(replica, "--Pbft:JournalDirectory=not-mounted");
    }
}

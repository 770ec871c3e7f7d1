using OrleansPbft.Cryptography;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Silos are killed under load, single ones and all at once. Nothing acknowledged is lost or executed twice, and all
/// reach one state.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class CrashLoopTests
{
    /// <summary>
    /// With <c>PBFT_CRASH_ROUNDS</c>, continues with rounds that are drawn from a seed. eng/crash-loop runs it this
    /// way.
    /// </summary>
    [Fact]
    public async Task Kills_under_load_lose_no_acknowledged_operation_and_execute_none_twice()
    {
        var isLong = LongForm.Rounds > 1;
        await using var federation = await Federation.CreateAsync(
            keys: Federation.SmallWindow,
            settings: Federation.Quick,
            isProxied: isLong
        );
        await federation.StartAllAsync();
        await using var load = federation.BeginLoad();
        await load.GoesOnAsync();
        var kills = 0;

        for (var replica = 0; replica < Federation.Replicas; replica++)
        {
            await federation.KillAsync(replica);
            await load.GoesOnAsync();
            await federation.StartAsync(replica);
            await federation.CaughtUpAsync(replica);
            await load.GoesOnAsync();
            kills++;
        }

        await federation.KillAllAsync();
        kills += Federation.Replicas;
        await federation.StartAllAsync();
        await load.GoesOnAsync();

        var random = new Random(LongForm.Seed);
        var lostDisks = new int[Federation.Replicas];
        for (var round = 2; round <= LongForm.Rounds; round++)
        {
            // The first clients check the answers; these only add load. They give up after a long time without an
            // answer, so each round starts new ones.
            await using var bench = ProgramProcess.Start(
                "Client",
                [
                    "bench",
                    "--config",
                    federation.PathOf("client"),
                    "--clients",
                    "4",
                    "--bundle",
                    "4",
                    "--warmup",
                    "0",
                    "--duration",
                    "3600",
                ]
            );
            var what = await RoundAsync(federation, load, random, lostDisks);
            kills += what.Kills;
            LongForm.Tell(
                $"round {round}: {what.Name}; {kills} kills, {load.Acknowledged} acknowledged, {load.Unknown} unknown"
            );
        }

        var report = await federation.EndAsync(load);
        LongForm.Tell($"{LongForm.Rounds} rounds, {kills} kills: {report}; all replicas in one state");
    }

    /// <summary>
    /// A round of the long form: something fails, perhaps more than f replicas, and then the cluster must continue.
    /// </summary>
    private static async Task<(string Name, int Kills)> RoundAsync(
        Federation federation,
        CheckedLoad load,
        Random random,
        int[] lostDisks
    )
    {
        int[] order = [0, 1, 2, 3];
        random.Shuffle(order);
        var (one, other) = (order[0], order[1]);
        switch (random.Next(9))
        {
            case 0:
                await federation.KillAllAsync();
                await federation.StartAllAsync();
                await load.GoesOnAsync();
                return ("all killed at once", Federation.Replicas);
            case 1: // no quorum, but some of the votes survive
                await Task.WhenAll(federation.KillAsync(one), federation.KillAsync(other));
                await federation.StartAllAsync();
                await load.GoesOnAsync();
                return ($"{one} and {other} killed at once", 2);
            case 2: // killed again right after it started
                await federation.KillAsync(one);
                await federation.StartAsync(one);
                await federation.KillAsync(one);
                await load.GoesOnAsync();
                await federation.StartAllAsync();
                await federation.CaughtUpAsync(one);
                return ($"{one} killed twice", 2);
            case 3:
                federation[one].Signal(ProgramProcess.Stop);
                await load.GoesOnAsync();
                federation[one].Signal(ProgramProcess.Continue);
                await federation.CaughtUpAsync(one);
                return ($"{one} stood still", 0);
            case 4:
                federation.Network!.CutFrom(one);
                await load.GoesOnAsync();
                federation.Network.Heal();
                await federation.CaughtUpAsync(one);
                return ($"nothing from {one} arrived", 0);
            case 5: // one is cut off and another killed: no quorum until the network heals
                federation.Network!.Part([one]);
                await federation.KillAsync(other);
                await federation.StartAsync(other);
                federation.Network.Heal();
                await load.GoesOnAsync();
                await federation.CaughtUpAsync(one);
                return ($"{one} cut off while {other} was killed", 1);
            case 6: // one after another, without waiting for any to catch up
                foreach (var replica in order)
                {
                    await federation.KillAsync(replica);
                    await federation.StartAsync(replica);
                }

                await load.GoesOnAsync();
                return ("all killed one after another", Federation.Replicas);
            case 7 when lostDisks[one] < ConfigurationService.MaxRenewals:
                lostDisks[one]++;
                await federation.LoseDiskAsync(one);
                await load.GoesOnAsync();
                await federation.StartAsync(one);
                // Waits until it has recovered: no other replica may fail before that.
                await federation.CaughtUpAsync(one);
                return ($"{one} lost its disk", 1);
            default:
                await federation.KillAsync(one);
                await load.GoesOnAsync(200);
                await federation.StartAsync(one);
                await federation.CaughtUpAsync(one);
                return ($"{one} killed", 1);
        }
    }
}

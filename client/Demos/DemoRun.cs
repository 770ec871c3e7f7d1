using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Plays one scenario. However it ends, this heals all replicas that it made faulty.</summary>
internal static class DemoRun
{
    /// <summary>
    /// The shortest time-out for answers that must come. It is long enough for one or two view changes.
    /// </summary>
    private static readonly TimeSpan MinTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Plays a scenario on the cluster at an endpoint.</summary>
    /// <param name="demo">The scenario.</param>
    /// <param name="endpoint">The silo's address.</param>
    /// <param name="timeout">The time-out that the user has chosen.</param>
    /// <param name="narrator">Tells the scenario.</param>
    /// <param name="cancellationToken">Ends it early. The replicas are healed in this case too.</param>
    /// <exception cref="PbftException">
    /// No cluster answers there, or its silo does not allow faults on purpose.
    /// </exception>
    public static async Task<CommandOutput> PlayAsync(
        LiveDemo demo,
        Uri endpoint,
        TimeSpan timeout,
        Narrator narrator,
        CancellationToken cancellationToken
    )
    {
        await using var connection = await ClusterConnection.ConnectAsync(
            endpoint,
            cancellationToken: cancellationToken
        );
        await using var stage = new DemoStage(
            endpoint,
            connection,
            narrator,
            timeout > MinTimeout ? timeout : MinTimeout,
            TimeProvider.System
        );
        if (await stage.FindObstacleAsync(cancellationToken) is { } obstacle)
            return CommandOutput.Error(ExitCode.Failure, "not-ready", obstacle);
        // Fails here if the silo does not allow faults, before anything is shown.
        if (demo.BreaksReplicas)
            await FaultsDocument.FetchAsync(endpoint, cancellationToken);
        await narrator.OpenAsync(demo);

        CommandOutput? failure = null;
        string? unhealed;
        try
        {
            await demo.PlayAsync(stage, cancellationToken);
        }
        catch (Exception exception) when (Failures.Describe(exception) is { } described)
        {
            failure = described;
        }
        finally
        {
            unhealed = await stage.HealAnywayAsync();
        }

        if (unhealed is not null)
            failure = CommandOutput.Error(ExitCode.Failure, "not-healed", unhealed);
        return narrator.Conclude(demo, failure);
    }

    /// <summary>Plays the generals in a cluster that is simulated in this process.</summary>
    public static async Task<CommandOutput> PlayAsync(
        SimulatedGeneralsDemo demo,
        Narrator narrator,
        CancellationToken cancellationToken
    )
    {
        await narrator.OpenAsync(demo);
        await demo.PlayAsync(narrator, cancellationToken);
        return narrator.Conclude(demo, failure: null);
    }
}

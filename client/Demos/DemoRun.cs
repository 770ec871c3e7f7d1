namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Plays one <see cref="Demo"/>. However the demo ends, the faults that it injected are cleared.</summary>
internal static class DemoRun
{
    /// <summary>The shortest request time-out. It is long enough for one or two view changes.</summary>
    private static readonly TimeSpan MinTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Plays a scenario on the cluster at an endpoint.</summary>
    /// <exception cref="PbftException">No cluster answers there, or fault injection is disabled.</exception>
    public static async Task<CommandOutput> PlayAsync(
        Demo demo,
        Uri endpoint,
        TimeSpan timeout,
        Narrator narrator,
        CancellationToken cancellationToken
    )
    {
        await using var connection = await ClusterTarget.Silo(endpoint).ConnectAsync(cancellationToken);
        await using var stage = new DemoStage(
            endpoint,
            connection,
            narrator,
            timeout > MinTimeout ? timeout : MinTimeout,
            TimeProvider.System,
            cancellationToken
        );
        if (await stage.FindObstacleAsync() is { } obstacle)
            return CommandOutput.Error(ExitCode.Failure, "not-ready", obstacle);
        // Fails here if fault injection is disabled, before anything is shown.
        if (demo.InjectsFaults)
            await FaultsDocument.FetchAsync(endpoint, cancellationToken);
        await narrator.OpenAsync(demo);

        CommandOutput? failure = null;
        string? unhealed;
        try
        {
            await demo.PlayAsync(stage);
        }
        catch (Exception exception) when (Failures.Describe(exception) is { } described)
        {
            failure = described;
        }
        finally
        {
            unhealed = await stage.HealRemainingAsync();
        }

        if (unhealed is not null)
            failure = CommandOutput.Error(ExitCode.Failure, "not-healed", unhealed);
        return narrator.Conclude(demo, failure);
    }
}

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>A scenario on a running cluster.</summary>
internal abstract class LiveDemo : Demo
{
    /// <summary>True if it makes replicas faulty, which the silo must allow.</summary>
    public virtual bool BreaksReplicas => true;

    /// <summary>
    /// Plays the scenario. However it ends, the caller heals the replicas that it made faulty through the stage.
    /// </summary>
    public abstract Task PlayAsync(DemoStage stage, CancellationToken cancellationToken);
}

/// <summary>
/// One guided scenario. In each step it says what it will do, does it, shows what happened, and checks that.
/// </summary>
internal abstract class Demo
{
    /// <summary>Its name on the command line.</summary>
    public abstract string Name { get; }

    /// <summary>What happens in it, in one line.</summary>
    public abstract string Summary { get; }

    /// <summary>What it teaches, in one sentence.</summary>
    public abstract string Point { get; }
}

/// <summary>All scenarios, in the order in which to show them.</summary>
internal static class DemoCatalog
{
    /// <summary>The scenarios with their default options.</summary>
    public static IReadOnlyList<LiveDemo> Demos { get; } =
    [
        new FourStepsDemo(),
        new SilentDemo(),
        new StuckDemo(),
        new WrongDemo(),
        new LieDemo(),
        new NewLeaderDemo(),
        new TooManyDemo(),
        new GeneralsDemo(null),
    ];

    /// <summary>Finds a scenario by its name; null if there is none.</summary>
    public static LiveDemo? Find(string name) =>
        Demos.FirstOrDefault(demo => demo.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
}

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>A guided scenario on a running cluster. Each step announces, acts, shows the result, and checks it.</summary>
internal abstract class Demo
{
    public abstract string Name { get; }

    /// <summary>A one-line description of what happens in the scenario.</summary>
    public abstract string Summary { get; }

    /// <summary>The lesson that the scenario teaches.</summary>
    public abstract string Point { get; }

    /// <summary>True if the scenario needs a silo with fault injection enabled.</summary>
    public virtual bool InjectsFaults => true;

    /// <summary>Plays the scenario. However it ends, the caller clears the faults that it injected.</summary>
    public abstract Task PlayAsync(DemoStage stage);
}

/// <summary>All scenarios, in the order in which to show them.</summary>
internal static class DemoCatalog
{
    /// <summary>The scenarios with their default options.</summary>
    public static IReadOnlyList<Demo> Demos { get; } =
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
    public static Demo? Find(string name) =>
        Demos.FirstOrDefault(demo => demo.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
}

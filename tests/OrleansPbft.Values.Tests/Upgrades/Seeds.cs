namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>What the environment says about the seeds of the generated upgrades.</summary>
internal static class Seeds
{
    public const string Variable = "PBFT_UPGRADE_SEED";

    /// <summary>The only seed to run; null for the fixed ones.</summary>
    public static int? Chosen => Read(Variable);

    /// <summary>The number of new seeds in a sweep.</summary>
    public static int OfSweep => Read("PBFT_UPGRADE_SEEDS") ?? 480;

    public static void RequireNone(List<string> failures, int seeds)
    {
        if (failures is not [])
            Assert.Fail(
                $"{failures.Count} of {seeds} seeds failed. The output has their versions and calls.\n{string.Join('\n', failures)}"
            );
    }

    private static int? Read(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } number ? int.Parse(number) : null;
}

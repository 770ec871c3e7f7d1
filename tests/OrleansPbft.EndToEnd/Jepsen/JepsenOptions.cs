using System.Globalization;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>The settings of a run. tests/README.md lists their environment variables.</summary>
/// <param name="Duration">After this time no further round begins, except for the opening ones.</param>
/// <param name="Seed">The seed of the rounds.</param>
/// <param name="Kinds">The faults that the nemesis uses.</param>
/// <param name="Artifacts">The folder for the history and the logs.</param>
/// <param name="Mutant">A folder with broken assemblies for the silos; null for none.</param>
internal sealed record JepsenOptions(TimeSpan Duration, int Seed, FaultKind[] Kinds, string Artifacts, string? Mutant)
{
    public static JepsenOptions FromEnvironment()
    {
        var seed = Number("PBFT_FAULTS_SEED") ?? Random.Shared.Next();
        return new(
            TimeSpan.FromMinutes(Number("PBFT_FAULTS_MINUTES") ?? 0),
            seed,
            Text("PBFT_FAULTS")?.Split(',').Select(KindOf).Distinct().ToArray() ?? Enum.GetValues<FaultKind>(),
            Path.Combine(Repository.Root, "artifacts", "faults", $"{DateTime.Now:yyyyMMdd-HHmmss}-seed-{seed}"),
            Text("PBFT_FAULTS_MUTANT")
        );
    }

    private static string? Text(string name) => Environment.GetEnvironmentVariable(name) is [_, ..] text ? text : null;

    private static int? Number(string name) =>
        Text(name) switch
        {
            null => null,
            var text when int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) => number,
            var text => throw new FormatException($"{name} is '{text}'. Set it to a whole number."),
        };

    private static FaultKind KindOf(string name) =>
        Enum.GetNames<FaultKind>().Contains(name, StringComparer.OrdinalIgnoreCase)
            ? Enum.Parse<FaultKind>(name, ignoreCase: true)
            : throw new FormatException(
                $"PBFT_FAULTS has '{name}'. The faults are {string.Join(',', Enum.GetNames<FaultKind>())}."
            );
}

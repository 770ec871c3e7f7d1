using System.Globalization;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// How long the tests with real faults run: seconds in CI, or as long as the environment variables say (CONTRIBUTING).
/// </summary>
internal static class LongForm
{
    /// <summary><c>PBFT_CRASH_ROUNDS</c>: how many rounds of kills, pauses and network cuts there are.</summary>
    public static int Rounds { get; } = Number("PBFT_CRASH_ROUNDS", otherwise: 1);

    /// <summary><c>PBFT_CRASH_SEED</c>: the seed for the rounds after the first.</summary>
    public static int Seed { get; } = Number("PBFT_CRASH_SEED", otherwise: 1);

    /// <summary><c>PBFT_PAUSE_SECONDS</c>: how long a process stays paused after the others have noticed.</summary>
    public static TimeSpan Pause { get; } = TimeSpan.FromSeconds(Number("PBFT_PAUSE_SECONDS", otherwise: 0));

    /// <summary>
    /// Writes the progress of a long run to the file that <c>PBFT_CRASH_LOG</c> names. Does nothing if it names none.
    /// </summary>
    public static void Tell(string line)
    {
        if (Environment.GetEnvironmentVariable("PBFT_CRASH_LOG") is { Length: > 0 } file)
            File.AppendAllText(file, $"{DateTime.Now:HH:mm:ss} {line}\n");
    }

    private static int Number(string name, int otherwise) =>
        int.TryParse(
            Environment.GetEnvironmentVariable(name),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var number
        )
            ? number
            : otherwise;
}

using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Tests;

/// <summary>Skips a test that this machine cannot run, and gives the reason.</summary>
/// <remarks>
/// CI and eng/nightly list the programs that they install in PBFT_REQUIRE, separated by spaces. A test fails if a
/// listed program is missing, so that a broken installation cannot pass as a skipped test.
/// </remarks>
internal static class Requires
{
    /// <param name="feature">What the test uses, such as "/proc".</param>
    public static void Linux(string feature) =>
        Assert.SkipUnless(OperatingSystem.IsLinux(), $"The test needs Linux, for {feature}.");

    /// <param name="feature">What the test uses, such as "file modes".</param>
    public static void Unix(string feature) =>
        Assert.SkipWhen(OperatingSystem.IsWindows(), $"The test needs Linux or macOS, for {feature}.");

    /// <param name="lastByte">The test binds a socket to 127.0.0.<paramref name="lastByte"/>.</param>
    public static void LoopbackAddress(int lastByte) =>
        Assert.SkipWhen(lastByte != 1 && OperatingSystem.IsMacOS(), $"macOS has no address 127.0.0.{lastByte}.");

    /// <summary>Returns the full path of a program in PATH, or ends the test as <see cref="Missing"/> does.</summary>
    /// <param name="package">Debian's package, if its name differs from the program's.</param>
    public static string Program(string name, string? package = null)
    {
        var path = FindProgram(name);
        if (path is null)
            Missing(name, $"Install it (Debian: apt-get install {package ?? name}).");
        return path;
    }

    /// <summary>Returns the full path of a program in PATH, or null.</summary>
    public static string? FindProgram(string name)
    {
        string[] files = OperatingSystem.IsWindows() ? [$"{name}.exe", $"{name}.cmd"] : [name];
        return (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .SelectMany(folder => files.Select(file => Path.Combine(folder, file)))
            .FirstOrDefault(File.Exists);
    }

    /// <summary>Fails the test if PBFT_REQUIRE lists <paramref name="name"/>, and skips the test otherwise.</summary>
    [DoesNotReturn]
    public static void Missing(string name, string advice)
    {
        var required = (Environment.GetEnvironmentVariable("PBFT_REQUIRE") ?? "").Split(' ');
        Assert.False(required.Contains(name), $"PBFT_REQUIRE lists {name}, which is missing. {advice}");
        Assert.Skip($"The test needs {name}. {advice}");
    }
}

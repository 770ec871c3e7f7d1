using System.Diagnostics;

namespace OrleansPbft.Tests;

/// <summary>A real Redis on loopback, which stores nothing on disk.</summary>
internal sealed class RedisServer(Process process, int port) : IDisposable
{
    public int Port => port;

    /// <summary>Returns once the server accepts connections. Skips the test if Redis is not installed.</summary>
    public static RedisServer Start()
    {
        var port = TestPorts.Reserve();
        string[] arguments = ["--port", $"{port}", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"];
        var process = Process.Start(
            new ProcessStartInfo(Requires.Program("redis-server"), arguments) { RedirectStandardOutput = true }
        )!;
        while (process.StandardOutput.ReadLine() is { } line)
        {
            if (line.Contains("Ready to accept connections", StringComparison.Ordinal))
                return new(process, port);
        }

        throw new InvalidOperationException($"redis-server ended before it listened on port {port}.");
    }

    public void Dispose()
    {
        process.Kill();
        process.Dispose();
    }
}

using OrleansPbft.EndToEnd;

[assembly: AssemblyFixture(typeof(SharedSilos))]

namespace OrleansPbft.EndToEnd;

/// <summary>One silo process for all tests with equal settings, because each start takes seconds of processor time.</summary>
/// <remarks>
/// Several tests use a silo at the same time. So a test must write keys of its own, and must neither stop the silo nor
/// inject faults.
/// </remarks>
public sealed class SharedSilos : IAsyncDisposable
{
    private readonly Dictionary<string, Task<SiloProcess>> _silos = [];

    public async ValueTask DisposeAsync()
    {
        // A start that failed has already failed the tests that waited for it.
        foreach (var start in _silos.Values.Where(static start => start.IsCompletedSuccessfully))
            await (await start).DisposeAsync();
    }

    /// <summary>Returns the silo with these settings, and starts it on first use. The caller must not dispose of it.</summary>
    internal Task<SiloProcess> GetAsync(params string[] settings)
    {
        var commandLine = string.Join(' ', settings);
        lock (_silos)
        {
            if (!_silos.TryGetValue(commandLine, out var start))
                _silos[commandLine] = start = SiloProcess.StartAsync(settings);
            return start;
        }
    }
}

using System.Text.Json;
using Xunit.Runner.InProc.SystemConsole;

namespace OrleansPbft.ReplicatedGrains.Tests.ScaleOut;

/// <summary>Runs the tests, or a silo for <see cref="ScaleOutCluster.StartProcess"/>.</summary>
internal static class EntryPoint
{
    // Blocking cannot deadlock here: the main thread has no synchronization context, and no other work.
    public static int Main(string[] args)
    {
        if (args is not [ScaleOutSilo.Argument, var plan])
            return ConsoleRunner.Run(args).GetAwaiter().GetResult();
        JsonSerializer.Deserialize<ScaleOutSilo>(plan)!.RunAsync().GetAwaiter().GetResult();
        return 0;
    }
}

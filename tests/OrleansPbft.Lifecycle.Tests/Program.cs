using Xunit.Runner.InProc.SystemConsole;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>Runs the tests, or serves as a child process of a test.</summary>
internal static class Program
{
    /// <summary>Followed by a version: the silo with which the console checks, recovers and imports.</summary>
    public const string Offline = "offline";

    /// <summary>
    /// Followed by a version and members' folders: silos that wait to be killed. They run no scheduled work, and their
    /// bank writes its calls to the standard output.
    /// </summary>
    public const string Victims = "victims";

    public const string ServingLine = "serving";
    public const string BankPrefix = "bank: ";

    public static string Location => typeof(Program).Assembly.Location;

    private static async Task<int> Main(string[] args)
    {
        if (args is not [Offline or Victims, var version, .. var folders])
            return await ConsoleRunner.Run(args);

        var bank = new Bank(static call => Console.WriteLine(BankPrefix + call));
        bank.Gate.Close();
        if (args[0] == Offline)
        {
            await StartAsync(folder: null); // does the console's task, and ends the process
            return 1;
        }

        await Task.WhenAll(folders.Select(StartAsync));
        Console.WriteLine(ServingLine);
        await Console.In.ReadToEndAsync(); // ends if the test's process dies
        return 1;

        Task<ShopSilo> StartAsync(string? folder) =>
            ShopSilo.StartAsync(folder, int.Parse(version), bank, Console.Error.WriteLine, runsScheduledWork: false);
    }
}

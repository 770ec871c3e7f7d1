using System.Diagnostics;
using System.Reflection;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Roaming;

/// <summary>
/// Does on one machine what each organisation would do on its own: it creates the keys, founds the circle, and runs the
/// hosts. All files are in the folder <c>roaming</c>, and a second start continues with them.
/// </summary>
internal sealed class Trial(IServer server, IHostApplicationLifetime silo) : BackgroundService
{
    public static readonly string[] Operators = ["alpha", "beta", "gamma"];

    private static readonly string[] Participants = ["alpha", "beta", "regulator"];
    private static readonly string Folder = Path.GetFullPath("roaming");
    private static readonly string ConsoleProgram = typeof(Trial)
        .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(static attribute => attribute.Key == "Console")
        .Value!;

    private string Address => server.Features.Get<IServerAddressesFeature>()!.Addresses.First();

    public static string PathOf(params string[] names) => Path.Combine([Folder, .. names]);

    public static RoleAuthorityOptions CreateAuthority(string domain)
    {
        Directory.CreateDirectory(Folder);
        using var key = KeyFile.LoadOrCreate(PathOf($"{domain}-authority.pem"));
        return new() { Domain = domain, Keys = [key.ClientId] };
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource();
        silo.ApplicationStarted.Register(started.SetResult);
        await started.Task.WaitAsync(stoppingToken);

        if (!File.Exists(PathOf("charter.json")))
            await FoundAsync(stoppingToken);
        var charter = Charter.Load(PathOf("charter.json"));
        await File.WriteAllTextAsync(PathOf("circle.txt"), charter.Circle, stoppingToken);

        // Real participants first compare the fingerprint with each other, by another channel.
        var hosts = Task.WhenAny(
            Participants.Select(name =>
                RunAsync(
                    $"grains circle host {name} --charter charter.json --fingerprint {charter.Fingerprint} --endpoint {Address} --key {name}.pem",
                    stoppingToken
                )
            )
        );
        foreach (var name in Participants)
        {
            while (!hosts.IsCompleted && !await IsServingAsync(name, stoppingToken))
                await Task.Delay(200, stoppingToken);
        }

        if (!hosts.IsCompleted)
            Console.WriteLine($"The circle runs. Open another terminal in {Folder}, and see 'pbft docs roaming'.");
        await await hosts;
    }

    private async Task FoundAsync(CancellationToken stop)
    {
        foreach (var file in Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "data")))
            File.Copy(file, PathOf(Path.GetFileName(file)), overwrite: true);
        KeyFile.LoadOrCreate(PathOf("regulator.pem")).Dispose();
        await Task.WhenAll(Operators.Select(domain => EnrollAsync(domain, stop)));
        await Task.WhenAll(Participants.Select(name => RunAsync($"grains circle keys {name} --name {name}", stop)));
        await RunAsync(
            "grains circle charter alpha --party alpha/alpha.card.json=billing --party beta/beta.card.json=billing "
                + "--guest regulator/regulator.card.json=regulator",
            stop
        );
    }

    /// <summary>Names an operator's client in the cluster, and publishes the key for its sealed files.</summary>
    private async Task EnrollAsync(string domain, CancellationToken stop)
    {
        await using var authority = await PbftClient.ConnectAsync(
            new() { Endpoints = [new(Address)], KeyFile = PathOf($"{domain}-authority.pem") },
            stop
        );
        using var key = KeyFile.LoadOrCreate(PathOf($"{domain}.pem"));
        using var sealingKey = SealingKey.LoadOrCreate(PathOf($"{domain}-sealing.pem"));
        var name = $"billing@{domain}";
        await authority.EnrollClientAsync(KeyConsent.Create(key, name), name, [], stop);
        await authority.PublishSealingKeyAsync(domain, sealingKey, cancellationToken: stop);
    }

    private static async Task<bool> IsServingAsync(string name, CancellationToken stop)
    {
        try
        {
            using var host = await CircleHostClient.ConnectAsync(PathOf(name), stop);
            return true;
        }
        catch (PbftConnectionException)
        {
            return false; // it is still starting
        }
    }

    /// <summary>Runs a command of the console, whose output goes to this terminal.</summary>
    private static async Task RunAsync(string command, CancellationToken stop)
    {
        Console.WriteLine($"$ pbft {command} -- dotnet Roaming.dll");
        string[] arguments = [ConsoleProgram, .. command.Split(' '), "--", "dotnet", typeof(Trial).Assembly.Location];
        ProcessStartInfo start = new("dotnet", arguments) { WorkingDirectory = Folder };
        if (OperatingSystem.IsLinux() || OperatingSystem.IsWindows())
            start.KillOnParentExit = true;
        var exit = await Process.RunAsync(start, stop);
        stop.ThrowIfCancellationRequested();
        if (exit.ExitCode != 0)
            throw new InvalidOperationException($"'pbft {command}' has failed. Its output is above.");
    }
}

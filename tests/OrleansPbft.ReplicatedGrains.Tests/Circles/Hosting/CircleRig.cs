using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Serialization.Configuration;
using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Hosting;

/// <summary>A silo and the hosts of a circle, all in this process. Each host does what <c>pbft grains circle</c> would pass it.</summary>
internal sealed class CircleRig : IAsyncDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("pbft-");
    private readonly Dictionary<string, (CancellationTokenSource Stop, Task<CircleTaskResult> Ended)> _hosts = [];

    public IHost Silo { get; private set; } = null!;

    public Uri Address =>
        new(Silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First());

    public string PathOf(params string[] names) => Path.Combine([_root.FullName, .. names]);

    /// <summary>Starts an empty cluster, in place of any earlier one. Its program also has the private class.</summary>
    public async Task StartSiloAsync()
    {
        if (Silo is not null)
            await Silo.StopAndDisposeAsync();
        Silo = await TestHost.StartSiloAsync(static silo =>
        {
            silo.UseSingleSiloClustering()
                .AddPbftLocalCluster(static options => options.ClientTimeout = SafetyNet.Limit);
            silo.AddPbftEndpoints("http://127.0.0.1:0");
            Type[] kept = [typeof(CircleGrain), typeof(Dues), typeof(Contract)];
            silo.Services.PostConfigure<TypeManifestOptions>(types =>
                types.InterfaceImplementations.RemoveWhere(type =>
                    GrainClassCheck.IsGrain(type) && !kept.Contains(type)
                )
            );
        });
    }

    /// <param name="grains">The program's classes, if it is another build than that of the charters.</param>
    public static Task<CircleTaskResult> RunAsync(CircleTask task, Type[]? grains = null) =>
        RunAsync(task, static _ => { }, grains, CancellationToken.None);

    /// <summary>Creates the keys that are missing, and lets the first party draft a charter. The regulator is a guest.</summary>
    /// <returns>The fingerprint.</returns>
    public async Task<string> DraftAsync(string file, string? renews, params string[] names)
    {
        List<CircleTask.Invitation> invited = [];
        foreach (var name in names)
        {
            var card = (await RunAsync(new CircleTask.Keys(PathOf(name), name, IsNew: false))).Fields!["card"];
            invited.Add(
                name == "regulator" ? new(card, [name], IsGuest: true) : new(card, ["billing"], IsGuest: false)
            );
        }

        var drafted = await RunAsync(
            new CircleTask.Draft(
                PathOf(names[0]),
                [.. invited],
                null,
                renews is null ? null : PathOf(renews),
                [],
                PathOf(file)
            )
        );
        Assert.True(drafted.Fields is not null, drafted.Lines[0]);
        return drafted.Fields["fingerprint"];
    }

    public CircleTask.Host HostTask(string name, string? charter = null, string? fingerprint = null) =>
        new(
            PathOf(name),
            charter is null ? null : PathOf(charter),
            fingerprint,
            [Address],
            null,
            null,
            null,
            SafetyNet.Limit
        );

    /// <summary>Starts or restarts a host, and returns its services.</summary>
    public async Task<IServiceProvider> StartHostAsync(
        string name,
        string? charter = null,
        string? fingerprint = null,
        Action<IServiceCollection>? add = null
    )
    {
        await StopHostAsync(name);
        var (stop, started) = (new CancellationTokenSource(), new Started());
        var ended = RunAsync(HostTask(name, charter, fingerprint), Add, grains: null, stop.Token);
        _hosts[name] = (stop, ended);
        if (await Task.WhenAny(ended, started.Task).InTime() == ended)
            Assert.Fail(string.Join('\n', (await ended).Lines));
        return await started.Task;

        void Add(IServiceCollection services)
        {
            add?.Invoke(services);
            services.AddHostedService(provider => started.With(provider));
        }
    }

    public async Task StopHostAsync(string name)
    {
        if (!_hosts.Remove(name, out var host))
            return;
        await host.Stop.CancelAsync();
        await host.Ended.InTime();
        host.Stop.Dispose();
    }

    /// <summary>Runs the console as a participant.</summary>
    public Task<ConsoleRun> AsAsync(string name, params string[] words) =>
        ConsoleRun.OfAsync(["--circle", PathOf(name), .. words]);

    /// <summary>Runs a command that must succeed, and returns the first line of its output.</summary>
    public async Task<string> AskAsync(string name, params string[] words)
    {
        var run = await AsAsync(name, words);
        Assert.True(run.ExitCode == 0, run.Errors);
        return run.Output.Split('\n')[0];
    }

    /// <summary>Waits until a participant's doctor says something.</summary>
    public Task DiagnosedAsync(string name, string text) =>
        HostTests.EventuallyAsync(async () =>
            await AsAsync(name, "doctor") is var run
            && (run.Output + run.Errors).Contains(text, StringComparison.Ordinal)
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var name in _hosts.Keys.ToArray())
            await StopHostAsync(name);
        if (Silo is not null)
            await Silo.StopAndDisposeAsync();
        _root.Delete(recursive: true);
    }

    private static Task<CircleTaskResult> RunAsync(
        CircleTask task,
        Action<IServiceCollection> add,
        Type[]? grains,
        CancellationToken stop
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        add(builder.Services);
        return CircleHost.RunAsync(task, builder, services => new(services, grains ?? [typeof(Contract)]), stop);
    }

    private sealed class Started()
        : TaskCompletionSource<IServiceProvider>(TaskCreationOptions.RunContinuationsAsynchronously),
            IHostedService
    {
        private IServiceProvider _services = null!;

        public Started With(IServiceProvider services)
        {
            _services = services;
            return this;
        }

        public Task StartAsync(CancellationToken cancellationToken) =>
            System.Threading.Tasks.Task.FromResult(TrySetResult(_services));

        public Task StopAsync(CancellationToken cancellationToken) => System.Threading.Tasks.Task.CompletedTask;
    }
}

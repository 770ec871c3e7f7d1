using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>
/// A local cluster behind a stand-in for the HTTP API, whose answers to the console a test can change. The replicas and
/// the client port are real.
/// </summary>
public class ScriptedSilo : IAsyncLifetime
{
    private WebApplication? _app;

    /// <summary>The silo's address. It stays the same after a restart.</summary>
    public string Address { get; private set; } = "http://127.0.0.1:0";

    /// <summary>Changes the answer of /v1/status.</summary>
    internal Func<StatusDocument, StatusDocument> StatusIs { get; set; } = static status => status;

    /// <summary>Makes the silo lie in all its answers over HTTP; null if it does not lie.</summary>
    internal Lies? Lies { get; set; }

    /// <summary>Adds a service beside the key-value store, whose name a lie can replace.</summary>
    internal bool HasSecondService { get; init; }

    internal TestFaults Faults { get; } = new();

    internal MutableGateway Gateway => (MutableGateway)_app!.Services.GetRequiredService<IClientGateway>();

    public async ValueTask InitializeAsync() => await StartAsync();

    /// <summary>Starts a cluster, which is a new one each time.</summary>
    public async Task StartAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls(Address);
        builder.UseOrleans(silo =>
        {
            silo.UseSingleSiloClustering().UseSmallDirectoryCache();
            silo.AddPbftLocalCluster(options =>
            {
                options.JournalDirectory = PbftOptions.InMemory;
                options.FaultInjection.Enabled = true;
                // So that the view does not depend on the machine's speed.
                options.Protocol = options.Protocol with { PrimaryTerm = TimeSpan.FromDays(1) };
                Configure(options);
            });
            if (HasSecondService)
                silo.AddService<KeyValueStore>().AddService<RegisterService>();
        });
        builder.Services.AddSingleton<ClientGrainGateway>();
        builder.Services.AddSingleton<IClientGateway>(static services => new MutableGateway(
            services.GetRequiredService<ClientGrainGateway>()
        ));
        builder.Services.AddPbftClientPort();
        var app = builder.Build();
        app.Use(next =>
            context =>
                Lies is { } lies && context.Request.Path.StartsWithSegments("/v1", StringComparison.Ordinal)
                    ? lies.TellAsync(context, next)
                    : next(context)
        );
        app.MapPbftClientPort();
        app.MapGet(ClusterInfo.Path, static (CurrentEpoch epochs) =>
            Results.Text(epochs.Cluster.Info.ToJson(), "application/json")
        );
        app.MapGet(StatusDocument.Path, async (StatusCollector status, CancellationToken cancelled) =>
            Results.Json(StatusIs(await status.ReadAsync(cancelled)), StatusJson.Default.StatusDocument)
        );
        Faults.Map(app);
        TestHistory.Map(app);
        await app.StartAsync(TestContext.Current.CancellationToken);
        Address = app.Urls.Single();
        _app = app;
    }

    /// <summary>Stops the cluster. After that, nothing answers at its address.</summary>
    public async Task StopAsync()
    {
        if (_app is not { } app)
            return;
        _app = null;
        await app.StopAsync(CancellationToken.None);
        await app.DisposeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        await StopAsync();
    }

    protected virtual void Configure(PbftOptions options) { }
}

/// <summary>A <see cref="ScriptedSilo"/> that stays in view 0, however slow the machine is.</summary>
public sealed class PatientSilo : ScriptedSilo
{
    protected override void Configure(PbftOptions options) => TestSilo.BePatient(options);
}

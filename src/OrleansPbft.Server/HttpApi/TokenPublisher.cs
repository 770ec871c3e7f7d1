using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;

namespace OrleansPbft.Server;

/// <summary>Offers the silo's own tokens to the programs of its account, for as long as the web server listens.</summary>
internal sealed class TokenPublisher(HttpAccess access, IServer server, ILogger<OperatorLog> log)
    : LifecycleService,
        IDisposable
{
    private readonly TaskCompletionSource _published = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IDisposable? _file;

    public override Task StartingAsync(CancellationToken cancellationToken)
    {
        access.Published = _published.Task;
        return Task.CompletedTask;
    }

    // Only now are the addresses the silo's. The web server is the last service to start, and the first to stop.
    public override Task StartedAsync(CancellationToken cancellationToken)
    {
        try
        {
            Publish();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log.TokensNotPublished(failure.Message); // the replica must run in a read-only container too
        }

        _published.SetResult();
        return Task.CompletedTask;
    }

    public override Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => Interlocked.Exchange(ref _file, null)?.Dispose();

    private void Publish()
    {
        var urls = server.Features.Get<IServerAddressesFeature>()!.Addresses;
        var addresses = urls.SelectMany(static url => LocalTokens.LoopbackOf(new(url))).ToArray();
        if (addresses is [] || access is { Own: null, OwnClientToken: null })
            return;
        _file = new LocalTokens(access.Own?.Secret, access.OwnClientToken, addresses).Publish(
            LocalTokens.Folder ?? throw new IOException("The account has no home directory.")
        );
    }
}

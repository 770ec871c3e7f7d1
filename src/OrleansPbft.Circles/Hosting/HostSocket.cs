using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace OrleansPbft.Circles;

/// <summary>Serves the <see cref="HostProtocol"/>.</summary>
internal static class HostSocket
{
    /// <summary>Creates the server. The caller must hold the folder's lock.</summary>
    public static WebApplication Create(string folder, HostService host)
    {
        var socket = HostProtocol.SocketOf(folder);
        var directory = Path.GetDirectoryName(socket)!;
        // A killed host leaves its socket, and a restored folder may have wider rights.
        if (Directory.Exists(directory))
            Directory.Delete(directory, recursive: true);
        PrivateFiles.CreateDirectory(directory);

        // The empty builder reads no settings, so those of the application's own web server cannot add a port.
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.ListenUnixSocket(socket));
        var server = builder.Build();
        server.Run(http => AnswerAsync(http, host));
        return server;
    }

    private static async Task AnswerAsync(HttpContext http, HostService host)
    {
        var (request, stop) = (http.Request, http.RequestAborted);
        var operations = (await request.ReadFromJsonAsync<ReadOnlyMemory<byte>[]>(HostProtocol.Json, stop))!;
        using var caller = Spans.Adopt(TraceContext.Parse(request.Headers.TraceParent, request.Headers.TraceState));
        object answer;
        try
        {
            answer = request.Path.Value switch
            {
                HostProtocol.Identity => host.Identity,
                HostProtocol.Status => await host.ReadStatusAsync(stop),
                HostProtocol.AcceptRollback => host.AcceptRollback(),
                HostProtocol.Submit => HostAnswer.Of(await host.Client.SubmitAsync(operations, stop)),
                HostProtocol.Query => HostAnswer.Of(await host.Client.QueryAsync(operations, stop)),
                HostProtocol.Wait => await WaitAsync(),
                _ => throw new ArgumentException($"This host does not know {request.Path}. Update it."),
            };
        }
        catch (Exception failure) when (failure is PbftException or ArgumentException or NotSupportedException)
        {
            (http.Response.StatusCode, answer) = (StatusCodes.Status422UnprocessableEntity, HostFailure.Of(failure));
        }
        catch (Exception failure) when (!stop.IsCancellationRequested)
        {
            host.OnRequestFailed(failure);
            throw;
        }

        var body = JsonSerializer.SerializeToUtf8Bytes(answer, HostProtocol.Json);
        http.Response.ContentLength = body.Length; // the end of a chunked body would take a second write
        await http.Response.Body.WriteAsync(body, stop);

        async Task<bool> WaitAsync()
        {
            await host.Client.WaitAsync(operations[0], stop);
            return true;
        }
    }
}

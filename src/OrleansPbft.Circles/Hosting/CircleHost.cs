using Microsoft.Extensions.Hosting;
using OrleansPbft.Admin;

namespace OrleansPbft;

/// <summary>Makes a program the host of its private grains. See <c>pbft docs private-grains</c>.</summary>
public static class CircleHost
{
    /// <summary>Does the work of <c>pbft grains circle</c>, if that command has started this program.</summary>
    /// <param name="args">The program's arguments, for its configuration.</param>
    /// <param name="configure">
    /// Registers what the private grains inject, and the party's own services, such as projections. The container's
    /// <see cref="IPbftClient"/> calls the private grains.
    /// </param>
    /// <returns>False at once if the program was started otherwise, for example as a silo. Else true, when the work has ended.</returns>
    /// <example>
    /// <code>
    /// if (await CircleHost.RunIfAskedAsync(args))
    ///     return;
    /// </code>
    /// </example>
    public static async Task<bool> RunIfAskedAsync(string[] args, Action<IHostApplicationBuilder>? configure = null)
    {
        if (Environment.GetEnvironmentVariable(CircleTask.Variable) is not { } json)
            return false;
        Environment.SetEnvironmentVariable(CircleTask.Variable, null); // it has a token, and is not for child processes
        var builder = Host.CreateApplicationBuilder(args);
        configure?.Invoke(builder);
        var result = await RunAsync(
            JsonSerializer.Deserialize<CircleTask>(json)!,
            builder,
            PrivateProgram.Find,
            CancellationToken.None
        );
        await Console.Out.WriteLineAsync(result.ToLine());
        Environment.ExitCode = result.Fields is null ? 1 : 0;
        return true;
    }

    internal static async Task<CircleTaskResult> RunAsync(
        CircleTask task,
        HostApplicationBuilder builder,
        Func<IServiceCollection, PrivateProgram> findProgram,
        CancellationToken stop
    )
    {
        try
        {
            return task switch
            {
                CircleTask.Keys keys => CircleTasks.CreateKeys(keys),
                CircleTask.Draft draft => CircleTasks.Draft(draft, findProgram(builder.Services)),
                _ => await ServeAsync((CircleTask.Host)task, builder, findProgram(builder.Services), stop),
            };
        }
        catch (Exception failure)
            when (failure
                    is IOException
                        or InvalidDataException
                        or UnauthorizedAccessException
                        or ArgumentException
                        or CryptographicException
                        or NotSupportedException
                        or PbftException
            )
        {
            return new(failure.Message.Split('\n'), Fields: null);
        }
    }

    private static async Task<CircleTaskResult> ServeAsync(
        CircleTask.Host task,
        HostApplicationBuilder builder,
        PrivateProgram program,
        CancellationToken stop
    )
    {
        if (CircleTasks.Accept(task, program) is { } refusal)
            return refusal;
        var options = new PbftClientOptions
        {
            Endpoints = task.Endpoints,
            Folder = task.ClientFolder,
            KeyFile = task.KeyFile,
            Token = task.Token,
            RequestTimeout = task.Timeout,
        };
        if (
            builder.Services.Any(static service =>
                service.ServiceType == typeof(IPbftClient) && !service.IsKeyedService
            )
        )
            throw new ArgumentException(
                "A host's IPbftClient is that of its circle, so register no other. For public grains, inject PbftClient."
            );
        using var telemetry = ProcessTelemetry.Start(
            builder.Configuration,
            Console.Error,
            TelemetryResource.CircleHost
        );
        await using var cluster = await PbftClient.ConnectAsync(options, stop);
        builder.Services.AddSingleton(cluster);
        builder.Services.AddSingleton(provider => new HostService(task.Folder, cluster, program, provider));
        builder.Services.AddSingleton<IPbftClient>(static provider =>
            provider.GetRequiredService<HostService>().Client
        );
        // The application's services may call grains when they start, and until they have stopped.
        builder.Services.Insert(
            0,
            ServiceDescriptor.Singleton<IHostedService>(static provider => provider.GetRequiredService<HostService>())
        );
        using var host = builder.Build();
        var service = host.Services.GetRequiredService<HostService>(); // reports a wrong folder without a stack trace
        await host.StartAsync(stop);
        await host.WaitForShutdownAsync(stop);
        return (service.Failure ?? service.ExecuteTask?.Exception?.InnerException?.Message) is { } fatal
            ? new([$"The host has failed. {fatal}"], Fields: null)
            : new(["The host has stopped."], new() { ["folder"] = task.Folder });
    }
}

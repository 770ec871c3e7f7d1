using Microsoft.Extensions.Configuration;

namespace OrleansPbft.ClientConsole;

/// <summary>The settings in the console's appsettings.json. The environment overrides them.</summary>
internal sealed class ConsoleSettings
{
    public IConfiguration All { get; } =
        new ConfigurationBuilder()
            .SetBasePath(AppContext.BaseDirectory)
            .AddJsonFile("appsettings.json", optional: true)
            .AddEnvironmentVariables()
            .Build();

    public string Endpoint => Get("Pbft:Client:Endpoint") ?? "http://127.0.0.1:5080";

    /// <summary>A client's folder, which overrides <see cref="Endpoint"/>; null if there is none.</summary>
    public string? Folder => Get("Pbft:Client:Config");

    /// <summary>The silo's <c>Pbft:Http:Token</c>; null if there is none.</summary>
    public string? Token => Get("Pbft:Client:Token");

    private string? Get(string key) => All[key] is { Length: > 0 } value ? value : null;
}

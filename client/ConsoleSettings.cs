using Microsoft.Extensions.Configuration;

namespace OrleansPbft.ClientConsole;

/// <summary>The settings in the console's appsettings.json. The environment overrides them.</summary>
internal sealed class ConsoleSettings
{
    internal const string EndpointKey = "Pbft:Client:Endpoint";
    internal const string FolderKey = "Pbft:Client:Config";
    internal const string TokenKey = "Pbft:Client:Token";

    public IConfiguration All { get; } =
        new ConfigurationBuilder()
            .SetBasePath(AppContext.BaseDirectory)
            .AddJsonFile("appsettings.json", optional: true)
            .AddEnvironmentVariables()
            .Build();

    public string Endpoint => Get(EndpointKey) ?? "http://127.0.0.1:5080";

    /// <summary>
    /// The folder with the client's key and the replicas' addresses and public keys; null if none is set. The folder
    /// takes precedence over <see cref="Endpoint"/>.
    /// </summary>
    public string? Folder => Get(FolderKey);

    /// <summary>
    /// An operator's token, or one that reaches only the client port; null to use those that a silo of this account has
    /// made.
    /// </summary>
    public string? Token => Get(TokenKey);

    private string? Get(string key) => All[key] is { Length: > 0 } value ? value : null;
}

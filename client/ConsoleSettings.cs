using Microsoft.Extensions.Configuration;
using OrleansPbft.Admin;
using OrleansPbft.Security;

namespace OrleansPbft.ClientConsole;

/// <summary>The settings in the console's appsettings.json. The environment overrides them.</summary>
internal sealed class ConsoleSettings
{
    internal const string DefaultEndpoint = "http://127.0.0.1:5080";

    /// <summary>The silo to which the console connects.</summary>
    internal const string EndpointKey = "Pbft:Client:Endpoint";

    /// <summary>The folder with which the console connects to a federation, instead of an endpoint.</summary>
    internal const string FolderKey = "Pbft:Client:Config";

    /// <summary>The token that the console sends. Prefer the environment variable <c>Pbft__Client__Token</c>.</summary>
    internal const string TokenKey = "Pbft:Client:Token";

    public IConfiguration All { get; } =
        new ConfigurationBuilder().AddConfiguration(In(AppContext.BaseDirectory)).AddEnvironmentVariables().Build();

    public string Endpoint => Get(EndpointKey) ?? DefaultEndpoint;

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

    /// <summary>Reads the appsettings.json in a folder.</summary>
    /// <inheritdoc cref="UserSettings.Load" path="/exception"/>
    public static IConfigurationRoot In(string folder) =>
        UserSettings.Load(Path.Combine(folder, ConfigFolder.Settings), JsonConfigurationExtensions.AddJsonStream);

    private string? Get(string key) => UserSettings.ValueOf(All, key);
}

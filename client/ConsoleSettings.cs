using Microsoft.Extensions.Configuration;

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

    /// <exception cref="InvalidDataException">The file is malformed, or a setting is misspelt.</exception>
    public ConsoleSettings()
        : this(
            new ConfigurationBuilder().AddConfiguration(In(AppContext.BaseDirectory)).AddEnvironmentVariables().Build()
        ) { }

    /// <exception cref="InvalidDataException">A setting is misspelt.</exception>
    public ConsoleSettings(IConfiguration all)
    {
        All = all;
        if (ClientSettings.FindProblems(all.AsEnumerable()).ToArray() is [_, ..] problems)
            throw new InvalidDataException(string.Join(' ', problems));
    }

    public IConfiguration All { get; }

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

    /// <summary>Says why <see cref="Folder"/> and <see cref="Endpoint"/> may not name the intended cluster; null if they do.</summary>
    public string? FindProblemWithTarget() =>
        Folder is not null ? TypedPath.FindProblem(FolderKey, Folder)
        : Array.Find(["Folder", "Endpoints", "Endpoints:0"], name =>
            Get($"{ClientSettings.Section}:{name}") is not null
        )
            is { } other
            ? $"{ClientSettings.Section}:{other} names a cluster for applications, which the console does not use. Give --config or --endpoint, or set {FolderKey} or {EndpointKey} instead."
        : null;

    /// <summary>Reads the appsettings.json in a folder.</summary>
    /// <inheritdoc cref="UserSettings.Load" path="/exception"/>
    public static IConfigurationRoot In(string folder) =>
        UserSettings.Load(Path.Combine(folder, ConfigFolder.Settings), JsonConfigurationExtensions.AddJsonStream);

    private string? Get(string key) => UserSettings.ValueOf(All, key);
}

namespace OrleansPbft.Core;

/// <summary>
/// A service whose state lists which clients may use the cluster: the <em>access list</em>. No replica executes the
/// requests of an unlisted client.
/// </summary>
internal interface IClientList
{
    /// <summary>The service's name in a cluster's list of services, where it follows the application's services.</summary>
    const string ServiceName = "Clients";

    /// <summary>Describes the names that <see cref="IsName"/> allows, for error messages.</summary>
    const string NameRule = "1 to 64 letters, digits, dots, dashes and underscores";

    private const int MaxNameLength = 64;

    /// <summary>True if a client may have this name.</summary>
    static bool IsName(string name)
    {
        return name.Length is > 0 and <= MaxNameLength
            && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');
    }

    /// <summary>Appends this service to a comma-separated list of services, if the cluster has an access list.</summary>
    static string AddTo(string services, bool isListed) => isListed ? $"{services},{ServiceName}" : services;

    /// <summary>
    /// How many clients the cluster file names. Only a new configuration can remove them, and they may add other
    /// clients to the list.
    /// </summary>
    int PermanentClients { get; }

    /// <summary>
    /// Replaces the clients of the cluster file. Removing such a client also removes the clients that it has allowed.
    /// </summary>
    void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients);

    /// <summary>
    /// Returns the client that added <paramref name="client"/> to the list. Zero if <paramref name="client"/> is in the
    /// cluster file, or is not listed. Any thread may ask.
    /// </summary>
    ClientId AllowedBy(ClientId client);

    /// <summary>True if the client may use the cluster. Any thread may ask.</summary>
    bool Allows(ClientId client);

    /// <summary>
    /// True for an <em>inherited key</em>: one that was listed before a recovery or an import, and has not been listed
    /// since. The work that it has stored still counts, but it may not use the cluster. Any thread may ask.
    /// </summary>
    bool IsInherited(ClientId client);

    /// <summary>Removes an inherited key permanently. It does nothing with any other key.</summary>
    void RemoveInherited(ClientId client);
}

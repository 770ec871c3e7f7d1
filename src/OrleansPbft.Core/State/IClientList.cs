namespace OrleansPbft.Core;

/// <summary>
/// A service whose state says which clients may use the cluster. What others ask is not executed, at any replica.
/// </summary>
internal interface IClientList
{
    /// <summary>The name under which a cluster has it, behind the services of the application.</summary>
    const string ServiceName = "Clients";

    /// <summary>What <see cref="IsName"/> allows, for people.</summary>
    const string NameRule = "1 to 64 letters, digits, dots, dashes and underscores";

    private const int MaxNameLength = 64;

    /// <summary>True if a client may have this name.</summary>
    static bool IsName(string name)
    {
        return name.Length is > 0 and <= MaxNameLength
            && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');
    }

    /// <summary>Names all services of a cluster.</summary>
    static string AddTo(string services, bool isListed) => isListed ? $"{services},{ServiceName}" : services;

    /// <summary>How many clients are in the cluster file. They always stay on the list, and may allow others.</summary>
    int PermanentClients { get; }

    /// <summary>Replaces the clients of the cluster file. Removing one also removes those that it allowed.</summary>
    void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients);

    /// <summary>The client that put this one on the list. Zero if it is in the cluster file, or not listed.</summary>
    ClientId AllowedBy(ClientId client);

    /// <summary>True if the client may use the cluster. Any thread may ask.</summary>
    bool Allows(ClientId client);
}

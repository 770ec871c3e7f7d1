namespace OrleansPbft.Security;

/// <summary>
/// A <em>permanent client</em>, which a cluster's configuration names. It may always use the cluster, and may allow
/// other clients.
/// </summary>
/// <param name="Name">The display name: 1 to 64 letters, digits, dots, dashes and underscores.</param>
internal readonly record struct ListedClient(PublicKey Key, string Name);

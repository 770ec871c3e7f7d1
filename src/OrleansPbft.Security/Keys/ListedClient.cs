namespace OrleansPbft.Security;

/// <summary>A client that a cluster's configuration names.</summary>
/// <param name="Name">Its name for people: 1 to 64 letters, digits, dots, dashes and underscores.</param>
internal readonly record struct ListedClient(PublicKey Key, string Name);

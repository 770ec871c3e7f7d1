namespace OrleansPbft.Cryptography;

/// <summary>The names of the files in the folder that each organisation or client of a federation has.</summary>
internal static class ConfigFolder
{
    /// <summary>The public description of the cluster. The same everywhere.</summary>
    public const string Cluster = "cluster.json";

    /// <summary>A replica's private key. Only its own organisation has it.</summary>
    public const string ReplicaKey = "replica.pem";

    /// <summary>A replica's certificate.</summary>
    public const string Certificate = "certificate.pem";

    /// <summary>A client's private key. In a replica's folder it is the key of the HTTP API.</summary>
    public const string ClientKey = "client.pem";

    /// <summary>Settings of one silo. They override those of the program.</summary>
    public const string Settings = "appsettings.json";

    /// <summary>The directory of the journals, unless the settings name another one.</summary>
    public const string Journals = "journal";

    /// <summary>Gets the directory of one replica's journal, inside the directory of all journals.</summary>
    public static string JournalOf(string journals, int replica) => Path.Combine(journals, $"replica-{replica}");
}

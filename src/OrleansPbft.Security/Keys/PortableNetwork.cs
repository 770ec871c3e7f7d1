namespace OrleansPbft.Security;

/// <summary>Lets tests on Linux run the sockets and the TLS settings of Windows and macOS.</summary>
internal static class PortableNetwork
{
    /// <summary>The environment variable that does so for a whole process, if its value is 1.</summary>
    public const string Variable = "PBFT_PORTABLE_NETWORK";

    /// <summary>True if this process does without epoll, offers only TLS 1.2, and loads its certificates from PKCS #12.</summary>
    public static bool IsForced { get; } = Environment.GetEnvironmentVariable(Variable) == "1";
}

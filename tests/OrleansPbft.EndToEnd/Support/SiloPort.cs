using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Probes the silo-to-silo port of an Orleans cluster. Orleans sends a greeting on every connection that it accepts,
/// which shows whether a key was let in.
/// </summary>
internal static class SiloPort
{
    /// <summary>
    /// Asserts that the key in a replica's folder gets in over TLS, and that neither another key nor no key does.
    /// </summary>
    public static async Task AssertOnlyReplicasGetInAsync(int port, string replicaFolder)
    {
        using var member = KeyFile.Load(Path.Combine(replicaFolder, ConfigFolder.IdentityKey));
        using var stranger = KeyPair.Create();

        Assert.Equal(
            (true, false, false),
            (await WithAsync(member), await WithAsync(stranger), await IsGreetedAsync(port, null))
        );

        async Task<bool> WithAsync(KeyPair key)
        {
            using var certificate = TlsCertificate.Create(key);
            return await IsGreetedAsync(port, certificate);
        }
    }

    private static async Task<bool> IsGreetedAsync(int port, X509Certificate2? certificate)
    {
        using var tcp = new TcpClient();
        await tcp.ConnectAsync(IPAddress.Loopback, port, TestContext.Current.CancellationToken);
        await using var tls = new SslStream(
            tcp.GetStream(),
            false,
            static (_, shown, _, _) => shown is not null,
            (_, _, _, _, _) => certificate!
        );
        try
        {
            await tls.AuthenticateAsClientAsync("silo").InTime();
            return await tls.ReadAsync(new byte[1], TestContext.Current.CancellationToken).InTime() > 0;
        }
        catch (Exception refusal) when (refusal is IOException or AuthenticationException)
        {
            return false;
        }
    }
}

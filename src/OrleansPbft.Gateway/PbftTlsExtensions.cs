using System.Security.Cryptography;
using OrleansPbft;
using OrleansPbft.Gateway;

namespace Orleans.Hosting;

/// <summary>Admits only the silos and Orleans clients that prove over TLS that they hold one private key.</summary>
/// <remarks>
/// Whoever has the key has the silos' rights. No certificate authority is trusted. To replace a key such as
/// <c>orleans.pem</c>, put the new one into <c>orleans.next.pem</c>, which is admitted too (see <c>pbft docs hosting</c>).
/// </remarks>
public static class PbftTlsExtensions
{
    /// <summary>
    /// Secures the silo's gateway, and the connections between silos unless <c>UseReplicaTls</c> secures those. Call it
    /// in place of Orleans' <c>UseTls</c>, on all silos and Orleans clients.
    /// </summary>
    /// <param name="builder">The silo's builder.</param>
    /// <param name="keyFile">The path of a <see cref="KeyFile"/> that exists. All processes need a copy.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">An argument is null or empty.</exception>
    /// <exception cref="OptionsValidationException">The file is missing, has no key, or is not private.</exception>
    public static ISiloBuilder UseSharedKeyTls(this ISiloBuilder builder, string keyFile)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var tls = Load(keyFile);
        return builder.Configure<SiloConnectionOptions>(connections =>
        {
            connections.ConfigureGatewayInboundConnection(inbound => inbound.UseServerTls(tls));
            connections.ConfigureSiloInboundConnection(inbound => UnlessSecured(inbound)?.UseServerTls(tls));
            connections.ConfigureSiloOutboundConnection(outbound => UnlessSecured(outbound)?.UseClientTls(tls));
        });

        static IConnectionBuilder? UnlessSecured(IConnectionBuilder silos) =>
            silos.ApplicationServices.GetService<SiloTls.WithReplicaKeys>() is null ? silos : null;
    }

    /// <summary>Secures an Orleans client's connections to silos that call this method with the same key.</summary>
    /// <param name="builder">The Orleans client's builder.</param>
    /// <param name="keyFile">The path of a copy of the silos' <see cref="KeyFile"/>.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">An argument is null or empty.</exception>
    /// <exception cref="OptionsValidationException">The file is missing, has no key, or is not private.</exception>
    public static IClientBuilder UseSharedKeyTls(this IClientBuilder builder, string keyFile)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var tls = Load(keyFile);
        return builder.Configure<ClientConnectionOptions>(connections =>
            connections.ConfigureConnection(outbound => outbound.UseClientTls(tls))
        );
    }

    private static TlsOptions Load(string keyFile)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(keyFile);
        try
        {
            var next = KeyFile.PublicKeyIn(ConfigFolder.NextOf(keyFile));
            var own = KeyFile.Load(keyFile); // in use until the process ends
            return SiloTls.CreateOptions(() => own.Certificate, key => key == own.PublicKey || key == next);
        }
        catch (Exception unusable)
            when (unusable
                    is IOException
                        or UnauthorizedAccessException
                        or CryptographicException
                        or InvalidDataException
            )
        {
            throw new OptionsValidationException(
                nameof(UseSharedKeyTls),
                typeof(TlsOptions),
                [
                    $"UseSharedKeyTls needs a private copy of the key that all silos and Orleans clients share (see 'pbft docs hosting'). {unusable.Message}",
                ]
            );
        }
    }
}

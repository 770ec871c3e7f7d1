using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace OrleansPbft.Interfaces;

/// <summary>Publishes a key as an OpenID Connect provider does, and signs tokens with it.</summary>
internal sealed class Provider : IAsyncDisposable
{
    public const string Issuer = "http://127.0.0.1:7691";
    public const string Audience = "pbft";

    private readonly RSA _key = RSA.Create(2048);
    private readonly WebApplication _server;

    public Provider()
    {
        var builder = WebApplication.CreateSlimBuilder([$"--urls={Issuer}"]);
        builder.Logging.ClearProviders();
        _server = builder.Build();
        var modulus = Base64Url.EncodeToString(_key.ExportParameters(includePrivateParameters: false).Modulus);
        _server.MapGet("/.well-known/openid-configuration", static () =>
            new { issuer = Issuer, jwks_uri = $"{Issuer}/keys" }
        );
        _server.MapGet("/keys", () => new
            {
                keys = new[]
                {
                    new
                    {
                        kty = "RSA",
                        kid = "1",
                        n = modulus,
                        e = "AQAB",
                    },
                },
            });
    }

    public Task StartAsync() => _server.StartAsync();

    public string CreateToken(string user)
    {
        var expiry = DateTimeOffset.UtcNow.AddDays(1).ToUnixTimeSeconds();
        var signed =
            $"{Encode(new { alg = "RS256", kid = "1" })}.{Encode(new { iss = Issuer, aud = Audience, sub = user, exp = expiry })}";
        var signature = _key.SignData(
            Encoding.ASCII.GetBytes(signed),
            HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1
        );
        return $"{signed}.{Base64Url.EncodeToString(signature)}";

        static string Encode(object part) => Base64Url.EncodeToString(JsonSerializer.SerializeToUtf8Bytes(part));
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _key.Dispose();
    }
}

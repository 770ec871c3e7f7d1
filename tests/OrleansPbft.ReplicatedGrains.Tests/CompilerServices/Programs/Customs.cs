using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

// Signed customs declarations, written as one would without replicas.
namespace OrleansPbft.ReplicatedGrains.Tests.Customs;

public enum Transport
{
    Sea,
    Air,
    Road,
}

public sealed record Item(string Tariff, decimal Value, int Pieces);

public sealed record Declaration(
    string Container,
    string Origin,
    Transport Transport,
    DateTime Arrival,
    string Invoice,
    List<Item> Items
);

public sealed record Assessment(
    string Container,
    DateTime Arrival,
    string Week,
    decimal Duty,
    int Pieces,
    string InvoiceHost,
    string Hash
);

public interface IImporter : IReplicatedGrain, IGrainWithStringKey
{
    Task Register(string publicKey);

    Task<string> Declare(string json, byte[] signature);

    [ReadOnly]
    Task<decimal> HighestDuty();
}

public sealed partial class Importer(
    [FromKeyedServices("duties")] IReplicatedDictionary<(decimal Duty, Transport Transport), string> byDuty
) : ReplicatedGrain, IImporter
{
    private static readonly FrozenSet<string> Embargoed = new[] { "XA", "XB" }.ToFrozenSet(
        StringComparer.OrdinalIgnoreCase
    );
    private static readonly ImmutableDictionary<string, decimal> Rates = ImmutableDictionary<string, decimal>
        .Empty.Add("09", 0.075m)
        .Add("87", 0.1m);
    private static readonly Dictionary<string, string[]> FreeTrade = new() { ["09"] = ["CO", "VN"], ["87"] = ["JP"] };
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        WriteIndented = true,
        Converters = { new JsonStringEnumConverter() },
    };

    private string _publicKey = "";

    public Task Register(string publicKey)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(publicKey);
        _publicKey = publicKey;
        return Task.CompletedTask;
    }

    public Task<string> Declare(string json, byte[] signature)
    {
        var bytes = Encoding.UTF8.GetBytes(json);
        using var key = ECDsa.Create();
        key.ImportFromPem(_publicKey);
        if (!key.VerifyData(bytes, signature, HashAlgorithmName.SHA256))
            throw new UnauthorizedAccessException("The signature is wrong.");

        var declaration = JsonSerializer.Deserialize<Declaration>(json, Json)!;
        if (
            ContainerNumber().Match(declaration.Container) is not { Success: true } number
            || Embargoed.Contains(declaration.Origin)
        )
            throw new ArgumentException("That container cannot be declared.", nameof(json));
        if (
            !Uri.TryCreate(declaration.Invoice, UriKind.Absolute, out var invoice)
            || invoice.Scheme != Uri.UriSchemeHttps
        )
            throw new ArgumentException("The invoice needs a link.", nameof(json));
        foreach (var item in declaration.Items)
            ArgumentOutOfRangeException.ThrowIfNegative(item.Pieces);

        var duty = Total(
            declaration.Items.Select(item =>
                item.Value * RateOf(Regex.Replace(item.Tariff, @"\D", "")[..2], declaration.Origin)
            )
        );
        Debug.Assert(duty >= 0, "No duty is negative.");
        byDuty[(duty, declaration.Transport)] = declaration.Container;
        var week = string.Create(
            CultureInfo.InvariantCulture,
            $"{ISOWeek.GetYear(declaration.Arrival)}-W{ISOWeek.GetWeekOfYear(declaration.Arrival):00}"
        );
        var pieces = Total(declaration.Items.Select(item => item.Pieces));
        var hash = Convert.ToHexString(SHA384.HashData(bytes))[..8];
        return Task.FromResult(
            JsonSerializer.Serialize(
                new Assessment(
                    number.Groups["serial"].Value,
                    declaration.Arrival,
                    week,
                    duty,
                    pieces,
                    invoice.Host,
                    hash
                ),
                Json
            )
        );
    }

    public Task<decimal> HighestDuty() => Task.FromResult(byDuty.Keys.LastOrDefault().Duty);

    private static decimal RateOf(string chapter, string origin) =>
        FreeTrade.TryGetValue(chapter, out var partners) && partners.Contains(origin)
            ? 0
            : Rates.GetValueOrDefault(chapter);

    private static T Total<T>(IEnumerable<T> values)
        where T : INumber<T>
    {
        var total = T.Zero;
        foreach (var value in values)
            total += value;
        return total;
    }

    [GeneratedRegex("^[A-Z]{3}U(?<serial>[0-9]{6})[0-9]$")]
    private static partial Regex ContainerNumber();
}

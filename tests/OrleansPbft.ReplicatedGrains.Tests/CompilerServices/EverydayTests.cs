using System.Collections.Immutable;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.ReplicatedGrains.Tests.Customs;
using OrleansPbft.ReplicatedGrains.Tests.Insurance;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Ordinary code and libraries have the same results in a process with another zone and culture.</summary>
[Trait("Category", "Long")]
public sealed class EverydayTests : IClassFixture<EverydayTests.TwoProcesses>
{
    private readonly ReplicatedGrainTester _grains;

    public EverydayTests(TwoProcesses processes) => _grains = processes.Grains;

    [Fact]
    public async Task An_insurance_grain_can_use_four_third_party_libraries()
    {
        var policy = _grains.GetGrain<IPolicy>("P-1");
        await policy.Issue("2025-06-01", 12);
        await policy.File("B-XY 12", "glass", "1 December 2025", 100, "a@example.com");
        _grains.Time += TimeSpan.FromDays(1);
        var theft = await policy.File("B-XY 12", "theft", "12/24/2025", 9000, "a@example.com");

        Assert.Equal(8500, await policy.Act(theft, ClaimAction.Assess));
        Assert.Equal(7, theft.Value.Version);
        Assert.Equal(["theft Assessed due 2026-02-02", "glass Reported due 2026-02-02"], await policy.Latest(5));
        var invalid = await Assert.ThrowsAsync<PbftOperationException>(() =>
            policy.File("?", "glass", "2025-12-01", -1, "a@example.com")
        );
        Assert.Matches("(?s)Plate.*Amount.*cannot be kept.*attemptedValue", invalid.Message);
        Assert.Contains(
            "No valid leaving transitions",
            (await Assert.ThrowsAsync<InvalidOperationException>(() => policy.Act(theft, ClaimAction.Reject))).Message
        );
        var guarded = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => policy.Issue("2026-01-01", 0));
        Assert.Equal(
            ("months", "Input months was out of range (Parameter 'months')"),
            (guarded.ParamName, guarded.Message)
        );
    }

    [Fact]
    public async Task A_customs_grain_can_use_json_signatures_and_tables()
    {
        const string Declaration = """
            {"container":"ABCU1234560","origin":"VN","transport":"Sea","arrival":"2027-01-04T01:00:00+02:00","invoice":"https://example.com/7",
             "items":[{"tariff":"0901.11","value":1000,"pieces":3},{"tariff":"87 03","value":20000,"pieces":1}]}
            """;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var importer = _grains.GetGrain<IImporter>("acme");
        await importer.Register(key.ExportSubjectPublicKeyInfoPem());

        var assessment = await Declare(Declaration);

        Assert.StartsWith(
            "{\n  \"container\": \"123456\",\n  \"arrival\": \"2027-01-03T23:00:00Z\",\n  \"week\": \"2026-W53\",\n  \"duty\": 2000.0,",
            assessment
        );
        Assert.Equal(2000, await importer.HighestDuty());
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => importer.Declare(Declaration, new byte[64]));
        await Assert.ThrowsAsync<ArgumentException>(() =>
            Declare(Declaration.Replace("VN", "xa", StringComparison.Ordinal))
        );
        var negative = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() =>
            Declare(Declaration.Replace(":3", ":-3", StringComparison.Ordinal))
        );
        Assert.Equal("item.Pieces", negative.ParamName);
        Assert.Contains("('-3') must be a non-negative value", negative.Message);

        Task<string> Declare(string json) =>
            importer.Declare(json, key.SignData(Encoding.UTF8.GetBytes(json), HashAlgorithmName.SHA256));
    }

    [Theory]
    [InlineData("date", "1 March 2030", "2030-03-01T00:00")]
    [InlineData("date", "03/01/2030", "2030-03-01T00:00")]
    [InlineData("date", "Fri, 01 Mar 2030 10:00:00 GMT", "2030-03-01T10:00")]
    [InlineData("date", "March 1", "invalid")]
    [InlineData("date", "March 1 10:00:00.2026", "invalid")]
    [InlineData("uri", "https://Example.com:8443/a/../b?q=ü", "https://example.com:8443/b?q=%C3%BC")]
    [InlineData("uri", "/etc/hosts", "invalid")]
    [InlineData("uri", "file:///etc/hosts", "invalid")]
    [InlineData("uri", "https://bücher.example/", "https://bücher.example/")]
    [InlineData("lookahead", "ab", "True")]
    [InlineData(
        "json",
        "\"2030-03-01T10:00:00\"",
        "2030-03-01T10:00:00.0000000+00:00 2030-03-01T10:00:00.0000000+00:00"
    )]
    [InlineData(
        "json",
        "\"0001-01-01T00:00:00\"",
        "0001-01-01T00:00:00.0000000+00:00 0001-01-01T00:00:00.0000000+00:00"
    )]
    [InlineData("days", "", "3000 3000")]
    [InlineData("sorted", "alice,Bob", "Bob,alice")]
    [InlineData("set", "b,a,b", "a,b")]
    [InlineData("hash", "abc", "BA7816BF")]
    public async Task A_result_is_the_same_on_every_machine(string what, string text, string expected) =>
        Assert.Equal(expected, await _grains.GetGrain<IEverydayCodeGrain>("w").Try(what, text));

    [Theory]
    [InlineData("assert", "", "An assertion has failed. The text is empty.")]
    [InlineData("squares", "", "so it was stopped", Traits = ["Category", "Nightly"])]
    [InlineData("shared lists", "", "so it was stopped", Traits = ["Category", "Nightly"])]
    [InlineData("sorted json", "{}", "ordered differently on other machines")]
    public async Task Unsafe_code_fails_the_call_with_the_reason(string what, string text, string reason) =>
        Assert.Contains(
            reason,
            (
                await Assert.ThrowsAsync<PbftOperationException>(() =>
                    _grains.GetGrain<IEverydayCodeGrain>("w").Try(what, text)
                )
            ).Message
        );

    [Fact]
    public async Task Only_keys_that_every_machine_supports_are_imported()
    {
        using RSA usual = RSA.Create(2048),
            weak = RSA.Create(1024);
        using ECDsa larger = ECDsa.Create(ECCurve.NamedCurves.nistP384),
            largest = ECDsa.Create(ECCurve.NamedCurves.nistP521);
        var grain = _grains.GetGrain<IEverydayCodeGrain>("w");

        Assert.Equal("False", await grain.Try("rsa", usual.ExportSubjectPublicKeyInfoPem()));
        Assert.Equal("False", await grain.Try("ecdsa", larger.ExportSubjectPublicKeyInfoPem()));
        Assert.Equal("False", await grain.Try("ecdsa", largest.ExportSubjectPublicKeyInfoPem()));
        var offCurve = larger.ExportSubjectPublicKeyInfo();
        offCurve[^1] ^= 1;
        foreach (
            var pem in (string[])
                [
                    weak.ExportSubjectPublicKeyInfoPem(),
                    usual.ExportPkcs8PrivateKeyPem(),
                    PemEncoding.WriteString("PUBLIC KEY", offCurve),
                ]
        )
            Assert.Contains(
                "must be a valid one of P-256",
                (await Assert.ThrowsAsync<CryptographicException>(() => grain.Try("rsa", pem))).Message
            );
    }

    [Theory]
    [InlineData("task", "Is an await missing?")]
    public async Task A_problem_found_only_at_run_time_fails_the_call_on_every_machine(string what, string problem) =>
        Assert.Contains(
            problem,
            (
                await Assert.ThrowsAsync<PbftOperationException>(() =>
                    _grains.GetGrain<IEverydayCodeGrain>("w").Try(what, "")
                )
            ).Message
        );

    [Fact]
    public async Task A_failed_test_shows_where_the_grain_has_thrown()
    {
        var failure = await Assert.ThrowsAsync<FormatException>(() =>
            _grains.GetGrain<IEverydayCodeGrain>("w").Try("number", "x")
        );

        Assert.Contains($"{nameof(EverydayCodeGrain)}.{nameof(EverydayCodeGrain.Try)}", failure.StackTrace);
    }

    public sealed class TwoProcesses : IDisposable
    {
        private readonly IDisposable _second;

        public TwoProcesses() => _second = Grains.UseSecondProcess();

        public ReplicatedGrainTester Grains { get; } = new(typeof(Policy), typeof(Importer), typeof(EverydayCodeGrain));

        public void Dispose() => _second.Dispose();
    }
}

public sealed record Visit<T>(T Value);

public interface IEverydayCodeGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task<string> Try(string what, string text);
}

public sealed partial class EverydayCodeGrain : ReplicatedGrain, IEverydayCodeGrain
{
    [GeneratedRegex("a(?=b)")]
    private static partial Regex Lookahead { get; }

    public Task<string> Try(string what, string text) =>
        Task.FromResult(
            what switch
            {
                "date" => DateTime.TryParse(text, CultureInfo.InvariantCulture, out var time)
                    ? $"{time:yyyy-MM-ddTHH:mm}"
                    : "invalid",
                "uri" => Uri.TryCreate(text, UriKind.Absolute, out var uri) ? uri.AbsoluteUri : "invalid",
                "lookahead" => $"{Lookahead.IsMatch(text)}",
                "json" =>
                    $"{JsonSerializer.Deserialize<DateTimeOffset>(text):o} {JsonElement.Parse(text).GetDateTimeOffset():o}",
                "sorted json" => $"{JsonSerializer.Deserialize<SortedDictionary<string, int>>(text)!.Count}",
                "shared lists" => JsonSerializer.Serialize(
                    Enumerable.Range(0, 30).Aggregate<int, object>(0, static (inner, _) => new[] { inner, inner })
                ),
                "sorted" => string.Join(
                    ',',
                    text.Split(',').Aggregate(ImmutableSortedSet<string>.Empty, static (set, item) => set.Add(item))
                ),
                "set" => string.Join(',', text.Split(',').ToImmutableHashSet().Order()),
                "squares" => $"{Square(new BigInteger(3), times: 40).IsEven}",
                "number" => $"{int.Parse(text, CultureInfo.InvariantCulture)}",
                "days" =>
                    $"{Enumerable.Range(0, 3000).Select(i => new Visit<NodaTime.LocalDate>(new NodaTime.LocalDate(2030, 1, 1).PlusDays(i))).ToHashSet().Count} {Enumerable.Range(0, 3000).Select(i => new Visit<Uri>(new($"https://example.com/{i}"))).ToHashSet().Count}",
                "task" => JsonSerializer.Serialize(new { Forgotten = Task.FromResult(text) }),
                "assert" => RequireText(text),
                "hash" => Hash(text),
                _ => $"{Verify(what == "rsa", text)}",
            }
        );

    private static T Square<T>(T value, int times)
        where T : IMultiplyOperators<T, T, T> => times == 0 ? value : Square(value * value, times - 1);

    private static string RequireText(string text)
    {
        Debug.Assert(text.Length > 0, "The text is empty.");
        return text;
    }

    [SuppressMessage("Performance", "CA1850", Justification = "People write it this way too.")]
    private static string Hash(string text)
    {
        using var hash = SHA256.Create();
        return Convert.ToHexString(hash.ComputeHash(Encoding.UTF8.GetBytes(text)))[..8];
    }

    private static bool Verify(bool isRsa, string pem)
    {
        using var rsa = RSA.Create();
        using var ecdsa = ECDsa.Create();
        (isRsa ? (AsymmetricAlgorithm)rsa : ecdsa).ImportFromPem(pem);
        return isRsa
            ? rsa.VerifyData(new byte[1], new byte[256], HashAlgorithmName.SHA256, RSASignaturePadding.Pss)
            : ecdsa.VerifyData(new byte[1], new byte[96], HashAlgorithmName.SHA384);
    }
}

using System.Security.Claims;
using System.Text.Json;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

#pragma warning disable xUnit1051 // a tester answers at once

namespace OrleansPbft.ReplicatedGrains.Tests.Sealing;

public sealed record Terms(string Text, long Cents = 1);

public abstract record Clause;

public sealed record Confidential(Dictionary<string, List<(int Rank, Sealed<Terms> Terms)>> ByTopic) : Clause;

public sealed record Deposited(Sealed<Terms> Terms);

public sealed record Quote : IOutboxRequest<Sealed<Terms>>;

public interface ISafe : IReplicatedGrain, IGrainWithStringKey
{
    Task Put(Sealed<Terms> terms);

    Task PutNested(Clause clause, HashSet<Sealed<Terms>>? others = null);

    [OneWay]
    Task PutLater(Sealed<Terms> terms);

    Task PassOn(string other, bool isLater);

    Task PutJson(string json);

    Task AskForQuote();

    [ReadOnly]
    Task<Sealed<Terms>?> Get();

    [ReadOnly]
    Task<string> Describe(Sealed<Terms> terms);
}

[KeepHistory, AllowRead(GrainData.State | GrainData.Events | GrainData.History)]
public sealed class Safe : ReplicatedGrain, ISafe
{
    private Sealed<Terms>? _terms;

    public async Task Put(Sealed<Terms> terms) => Publish(new Deposited(_terms = terms));

    public Task PutNested(Clause clause, HashSet<Sealed<Terms>>? others = null) =>
        Put(((Confidential)clause).ByTopic.Values.First()[0].Terms);

    public Task PutLater(Sealed<Terms> terms) => Put(terms);

    public Task PassOn(string other, bool isLater) =>
        isLater
            ? GrainFactory.GetGrain<ISafe>(other).PutLater(_terms!)
            : GrainFactory.GetGrain<ISafe>(other).Put(_terms!);

    public Task PutJson(string json) => Put(JsonSerializer.Deserialize<Sealed<Terms>>(json)!);

    public async Task AskForQuote() => Outbox.Send(Outbox.Members[0], new Quote(), OnQuote, TimeSpan.FromHours(1));

    public async Task<Sealed<Terms>?> Get() => _terms;

    public async Task<string> Describe(Sealed<Terms> terms) => $"{terms.Sender} {terms.Grain} {terms.Size} {terms}";

    private Task OnQuote(OutboxResult<Sealed<Terms>> result) => Put(result.Answer!);
}

public sealed class SealedValueTests : IDisposable
{
    private static readonly Terms Secret = new("Zoë's price", long.MaxValue);

    private readonly ReplicatedGrainTester _tester = new(typeof(Safe));
    private readonly SealingKey _bank;
    private readonly SealingKey _shop;

    public SealedValueTests()
    {
        (_bank, _shop) = (_tester.CreateSealingKey("bank"), _tester.CreateSealingKey("shop"));
        _tester.SignInAs("ada@bank");
    }

    private ISafe Own => _tester.GetGrain<ISafe>("a");

    public void Dispose()
    {
        _bank.Dispose();
        _shop.Dispose();
    }

    [Fact]
    public async Task Each_reader_gets_the_value_from_a_result_an_event_and_an_import_and_nobody_else_does()
    {
        using var mint = _tester.CreateSealingKey("mint");
        var value = await SealAsync();
        await Own.Put(value);

        var imported = new ReplicatedGrainTester(typeof(Safe));
        imported.Import(_tester.Export());
        var page = _tester.Run(GrainCall.ReadEvents(nameof(Safe), "a", after: null), isReadOnly: true);
        var published = page.GetProperty("events")[0]
            .GetProperty("data")
            .GetProperty("terms")
            .Deserialize<Sealed<Terms>>();
        Assert.All([await Own.Get(), await imported.GetGrain<ISafe>("a").Get(), published], copy =>
        {
            Assert.Equal(value, copy);
            Assert.Equal((Secret, Secret), (copy!.Open(_bank), copy.Open(_shop)));
        });
        Assert.Equal("ada@bank Safe/a 256 sealed for bank, shop", await Own.Describe(value));
        Assert.Contains("""{"sealedFor":["bank","shop"],"envelope":""", _tester.Export(), StringComparison.Ordinal);
        Assert.Contains(
            "sealed for bank (key",
            Assert.Throws<PbftSealingException>(() => value.Open(mint)).Message,
            StringComparison.Ordinal
        );
        Assert.Equal(Secret, (await imported.SealAsync(Secret, Own, ["shop"])).Open(_shop));
    }

    [Fact]
    public async Task Nobody_passes_off_a_value_however_it_is_nested()
    {
        var stolen = await SealAsync();
        _tester.SignInAs("eve@shop");
        var own = await SealAsync();

        await AssertRefusedAsync("sealed by another key", () => Own.Put(stolen));
        await AssertRefusedAsync("sealed by another key", () => Own.PutLater(stolen));
        await AssertRefusedAsync("sealed by another key", () => Own.Describe(stolen));
        await AssertRefusedAsync("sealed by another key", () => Own.PutNested(Nest(stolen)));
        await AssertRefusedAsync("sealed by another key", () => Own.PutNested(Nest(own), [own, stolen]));
        await AssertRefusedAsync("cannot check the JSON converter", () =>
            Own.PutJson(JsonSerializer.Serialize(stolen))
        );
        await Own.AskForQuote();
        await AssertRefusedAsync("Send a sealed value in a call", async () =>
            _tester.AnswerOutbox<Quote, Sealed<Terms>>((_, _) => stolen)
        );
        Assert.Null(await Own.Get());

        await Own.PutNested(Nest(own), [own]);
        Assert.Equal("eve@shop", (await Own.Get())!.Sender);
    }

    [Fact]
    public async Task Nobody_seals_under_the_name_of_another()
    {
        using var key = SealedArguments.CreateStandIn(_tester.Client);
        var readers = new[] { ("bank", await Sealer.GetKeyAsync(_tester, "bank", default)) };

        foreach (var name in new[] { "bob@bank", null })
            await AssertRefusedAsync("not sealed under the caller's name", () =>
                Own.Put(new(SealedEnvelope.Seal("{}"u8, key, name, "Safe/a", readers, new byte[16])))
            );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_a_grain_moves_a_value_and_the_value_still_names_its_first_grain(bool isLater)
    {
        var (value, other) = (await SealAsync(), _tester.GetGrain<ISafe>("b"));
        await AssertRefusedAsync("sealed for another grain than Safe/b", () => other.Put(value));

        await Own.Put(value);
        _tester.SignInAs("eve@shop");
        await Own.PassOn("b", isLater);
        _tester.RunScheduledWork();

        var moved = (await other.Get())!;
        Assert.Equal(("ada@bank", "Safe/a", Secret), (moved.Sender, moved.Grain, moved.Open(_shop)));
    }

    [Fact]
    public async Task Users_seal_under_their_own_names()
    {
        _tester.SignInAs("web@bank");
        _tester.AllowUsers(new("bank", []));
        var (bob, cem, zoe) = (UserOf("bob"), UserOf("cem"), _tester.EnrollSigningUser("zoe@bank"));

        foreach (var (client, name) in new[] { (bob, "bob@bank"), (zoe, "zoe@bank") })
        {
            var value = await client.SealAsync(Secret, Own, ["shop"]);
            await client.GetGrain<ISafe>("a").Put(value);
            Assert.Equal(name, (await Own.Get())!.Sender);
            await AssertRefusedAsync("sealed", () => cem.GetGrain<ISafe>("a").Put(value));
            await AssertRefusedAsync("sealed", () => Own.Put(value));
        }

        IPbftClient UserOf(string name) =>
            _tester.ForUser(new(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, name)], "test")), "bank");
    }

    [Fact]
    public async Task No_changed_or_cut_envelope_is_accepted_or_opened()
    {
        var bytes = (await SealAsync()).Envelope.Bytes.ToArray();
        var wellFormed = 0;

        foreach (var at in Enumerable.Range(0, bytes.Length))
        {
            Assert.Null(SealedEnvelope.TryParse(bytes[..at]));
            byte[] changed = [.. bytes];
            changed[at] ^= 1;
            if (SealedEnvelope.TryParse(changed) is not { } envelope)
                continue;
            Assert.Contains(
                "damaged",
                Assert.Throws<PbftSealingException>(() => envelope.Open(_bank)).Message,
                StringComparison.Ordinal
            );
            if (++wellFormed % 40 == 0)
                await AssertRefusedAsync("sealed", () => Own.Put(new(envelope)));
        }

        Assert.InRange(wellFormed, bytes.Length - 30, bytes.Length - 7);
    }

    [Fact]
    public async Task The_readers_that_a_value_shows_are_those_that_it_has()
    {
        var json = (await SealAsync())
            .Envelope.ToJson()
            .GetRawText()
            .Replace("\"shop\"", "\"mint\"", StringComparison.Ordinal);

        await AssertRefusedAsync("damaged sealed value", async () =>
            _tester.Run(new(nameof(Safe), "a", "Put", [JsonElement.Parse(json)]), isReadOnly: false)
        );
    }

    [Fact]
    public async Task A_value_that_is_sealed_again_with_its_id_repeats_a_call()
    {
        var once = Own.WithCallId("once");
        var first = await SealAsync(id: "once");
        await once.PutNested(Nest(first));

        await once.PutNested(Nest(first));
        await once.PutNested(Nest(await SealAsync(id: "once")));

        Assert.Equal(first, await Own.Get());
        Sealed<Terms>[] others =
        [
            await SealAsync(),
            await _tester.SealAsync(Secret with { Cents = 2 }, Own, ["bank", "shop"], "once"),
            await _tester.SealAsync(Secret, Own, ["bank"], "once"),
        ];
        foreach (var other in others)
            await Assert.ThrowsAsync<PbftCallIdConflictException>(() => once.PutNested(Nest(other)));
    }

    [Theory]
    [InlineData("""{"text":7}""")]
    [InlineData("""{"text":null}""")]
    [InlineData("""{"SECRET":"a"}""")]
    [InlineData("""{"text":"a","text":"b"}""")]
    [InlineData("SECRET")]
    [InlineData("null")]
    public async Task A_content_of_another_type_is_an_error_that_does_not_quote_it(string json)
    {
        var envelope = await Sealer.SealAsync(
            _tester,
            System.Text.Encoding.UTF8.GetBytes(json),
            "Safe/a",
            ["bank"],
            null,
            default
        );

        var failure = Assert.Throws<PbftSealingException>(() => new Sealed<Terms>(envelope).Open(_bank));

        Assert.Contains("ada@bank", failure.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("SECRET", $"{failure}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"Clause":"MARKER"}""")]
    [InlineData("""{"clause":"MARKER"}""")]
    [InlineData("""{"clause":{"byTopic":"MARKER"}}""")]
    [InlineData("""{"clause":{"$type":"Confidential","MARKER":1}}""")]
    [InlineData("""{"clause":{"$type":"Confidential","byTopic":{"MARKER":[{"item1":1,"item2":{"text":"MARKER"}}]}}}""")]
    [InlineData("""{"clause":{"$type":"Confidential","byTopic":{"a":[[1,"MARKER"]]}}}""")]
    [InlineData("""{"others":[{"sealedFor":["bank"],"envelope":"MARKER"}]}""")]
    public async Task A_caller_without_the_types_refuses_whatever_may_be_a_plaintext(string json)
    {
        var marker = new Marker();
        var arguments = JsonElement
            .Parse(json.Replace("MARKER", marker.Text, StringComparison.Ordinal))
            .EnumerateObject();
        GrainCall call = new(
            nameof(Safe),
            "a",
            "PutNested",
            [.. arguments.Select(static one => GrainArgument.Of(one.Name, one.Value))]
        );

        var refusal = await Assert.ThrowsAsync<PbftSealingException>(async () =>
            await (await ParametersAsync()).SealAsync(call, seal: null)
        );

        Assert.Null(marker.FindIn($"{refusal}"));
    }

    [Fact]
    public async Task A_caller_without_the_types_seals_a_nested_secret_after_checking_it()
    {
        await PutAsync("""{"text":"a","cents":"5"}""");
        Assert.Equal(new("a", 5), (await Own.Get())!.Open(_shop));

        foreach (
            var wrong in new[] { """{"cents":5}""", """{"text":"a","cents":1.5}""", """{"text":"a","cent":5}""", "5" }
        )
            await Assert.ThrowsAsync<PbftSealingException>(() => PutAsync(wrong));

        async Task PutAsync(string terms)
        {
            var clause = JsonElement.Parse(
                $$$"""{"$type":"Confidential","byTopic":{"a":[{"item1":1,"item2":{{{terms}}}}]}}"""
            );
            var call = await (await ParametersAsync()).SealAsync(
                new(nameof(Safe), "a", "PutNested", [clause]),
                (json, _) => Sealer.SealAsync(_tester, json, "Safe/a", ["shop"], null, default)
            );
            _tester.Run(call, isReadOnly: false);
        }
    }

    [Theory]
    [InlineData("uint32", "4294967295", "-1")]
    [InlineData("int32", "-5", "2147483648")]
    [InlineData("decimal", "1.50", "1e40")]
    [InlineData("double", "NaN", "1e999")]
    [InlineData("char", "a", "ab")]
    [InlineData("guid", "0f8fad5b-d9cb-469f-a165-70867728950e", "7")]
    [InlineData("byte[]", "AQI=", "a b")]
    [InlineData("dateonly", "2030-01-02", "2.1.2030")]
    [InlineData("timeonly", "03:04:05", "noon")]
    [InlineData("datetimeoffset", "2030-01-02T03:04:05+01:00", "2030-02-30T03:04:05+01:00")]
    [InlineData("timespan", "2.12:00:00", "1h")]
    public async Task A_caller_without_the_types_seals_no_scalar_that_readers_would_refuse(
        string type,
        string valid,
        string invalid
    )
    {
        SealedParameters parameters = new(
            SchemaLine
                .Parse($"grain Safe type=string\n  call Put\n    parameter 0 name=value type=sealed<{type}>\n")
                .Single()
        );

        Assert.NotNull(SealedEnvelope.FromJson(JsonElement.Parse((await SealAsync(valid)).Args[0].Json.Span)));
        await AssertRefusedAsync($"is not a valid {type}", () => SealAsync(invalid));

        Task<GrainCall> SealAsync(string text) =>
            parameters.SealAsync(new(nameof(Safe), "a", "Put", [JsonSerializer.SerializeToElement(text)]), (json, _) =>
                Sealer.SealAsync(_tester, json, "Safe/a", ["shop"], null, default)
            );
    }

    [Fact]
    public async Task Wrong_readers_and_an_old_format_are_clear_errors()
    {
        await AssertRefusedAsync("mint is unknown", () => _tester.SealAsync(Secret, Own, ["bank", "mint"]));
        await AssertRefusedAsync("'ada@bank' is not a domain", () => _tester.SealAsync(Secret, Own, ["ada@bank"]));
        await AssertRefusedAsync("Name 1 to 64 domains", () => _tester.SealAsync(Secret, Own, []));
        await AssertRefusedAsync("secret.text is null", () => _tester.SealAsync(new Terms(null!), Own, ["bank"]));
        await AssertRefusedAsync("Only the authority", () => _tester.PublishSealingKeyAsync("mint", _bank));

        var (value, old) = (await SealAsync(), new ReplicatedGrainTester(typeof(Safe)) { FormatVersion = 2 });
        await AssertRefusedAsync("need FormatVersion 3", async () => old.CreateSealingKey("bank").Dispose());
        await AssertRefusedAsync("need FormatVersion 3", () => old.GetGrain<ISafe>("a").Put(value));
    }

    private static Confidential Nest(Sealed<Terms> terms) => new(new() { ["price"] = [(1, terms)] });

    private static async Task AssertRefusedAsync(string reason, Func<Task> call) =>
        Assert.Contains(reason, (await Assert.ThrowsAnyAsync<Exception>(call)).Message, StringComparison.Ordinal);

    private async Task<SealedParameters> ParametersAsync() =>
        new(await new GrainClient(_tester).GetSchemaAsync(nameof(Safe), "PutNested", default));

    private Task<Sealed<Terms>> SealAsync(string? id = null) => _tester.SealAsync(Secret, Own, ["shop", "bank"], id);
}

using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A hostile payer chooses the spelling of a call, and the payee reads that spelling in the receipt.</summary>
public sealed class SignedArgumentTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Cashier));

    public enum Speed
    {
        Normal,
        Express,
    }

    public interface ICashier : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Pay(Invoice invoice, int copies = 2, string? memo = null);
    }

    /// <summary>The arguments, what the grain gets if they are not signed, and the refusal if they are.</summary>
    public static TheoryData<string, string, string> OpenToInterpretation =>
        new()
        {
            {
                """{"invoice":{"amount":1,"currency":"JPY","speed":"Normal","cents":10000},"copies":1}""",
                "1 JPY Normal 1",
                "no member 'cents'"
            },
            {
                """{"invoice":{"amount":1,"speed":"Normal"},"copies":1}""",
                "1 EUR Normal 1",
                "lacks the member 'currency'"
            },
            {
                """{"invoice":{"amount":1,"currency":"JPY"},"copies":1}""",
                "1 JPY Normal 1",
                "lacks the member 'speed'"
            },
            { """{"invoice":{"amount":1,"currency":"JPY","speed":"Normal"}}""", "1 JPY Normal 2", "copies is missing" },
            { """[{"amount":1,"currency":"JPY","speed":"Normal"},1]""", "1 JPY Normal 1", "by name" },
            { """{"invoice":{"amount":1,"currency":"JPY","speed":"1"},"copies":1}""", "1 JPY Express 1", "'Express'" },
        };

    [Theory]
    [MemberData(nameof(OpenToInterpretation))]
    public async Task Arguments_whose_meaning_depends_on_the_version_are_accepted_only_without_a_signature(
        string arguments,
        string received,
        string refusal
    )
    {
        Assert.Equal(received, await PayAsync(_grains, arguments));
        await AssertRefusedAsync(_grains.EnrollSigningUser("eve@bank"), arguments, refusal);
    }

    [Theory]
    [InlineData("""{"invoice":{"amount":1,"3":"JPY","speed":"Normal"},"copies":1}""", "no member '3'")]
    [InlineData("""{"invoice":{"amount":1,"#3:note":"JPY","speed":"Normal"},"copies":1}""", "no member '#3:note'")]
    [InlineData("""{"invoice":{"amount":1,"Currency":"JPY","speed":"Normal"},"copies":1}""", "no member 'Currency'")]
    [InlineData("""{"invoice":{"amount":1.00000000000000000000000000000001},"copies":1}""", "invoice.amount")]
    public async Task No_call_may_have_a_stored_id_other_capitals_or_a_number_that_would_be_rounded(
        string arguments,
        string refusal
    )
    {
        await AssertRefusedAsync(_grains, arguments, refusal);
        await AssertRefusedAsync(_grains.EnrollSigningUser("eve@bank"), arguments, refusal);
    }

    [Fact]
    public async Task A_signer_may_leave_out_what_is_null_and_so_survives_an_upgrade_that_adds_it() =>
        Assert.Equal(
            "1 JPY Express 1",
            await PayAsync(
                _grains.EnrollSigningUser("ada@bank"),
                """{"copies":"1","invoice":{"speed":"Express","currency":"JPY","amount":1}}"""
            )
        );

    [Fact]
    public async Task A_signing_client_writes_all_defaults() =>
        Assert.Equal("1 EUR Normal 2", await _grains.EnrollSigningUser("ada@bank").GetGrain<ICashier>("a").Pay(new()));

    private static async Task AssertRefusedAsync(IPbftClient client, string arguments, string refusal) =>
        Assert.Contains(
            refusal,
            (await Assert.ThrowsAsync<PbftOperationException>(() => PayAsync(client, arguments))).Message,
            StringComparison.Ordinal
        );

    private static async Task<string?> PayAsync(IPbftClient client, string arguments)
    {
        var call = GrainCall.Decode(
            Encoding.UTF8.GetBytes($$"""{"grain":"Cashier","key":"a","call":"Pay","args":{{arguments}}}""")
        );
        JsonElement result = (
            await new GrainClient(client).AskAsync(call, false, TestContext.Current.CancellationToken)
        ).Value;
        return result.GetString();
    }

    [Retired("cents")]
    public sealed class Invoice
    {
        public decimal Amount { get; init; } = 1;

        [Id(3)]
        public string Currency { get; init; } = "EUR";

        public Speed Speed { get; init; }

        public string? Note { get; init; }
    }

    public sealed class Cashier : ReplicatedGrain, ICashier
    {
        public Task<string> Pay(Invoice invoice, int copies = 2, string? memo = null) =>
            Task.FromResult(
                FormattableString.Invariant($"{invoice.Amount} {invoice.Currency} {invoice.Speed} {copies}")
            );
    }
}

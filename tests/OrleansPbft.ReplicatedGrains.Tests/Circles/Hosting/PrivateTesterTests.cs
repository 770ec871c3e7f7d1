using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Hosting;

/// <summary>The tester runs private and public grains together, with only disclosures between them.</summary>
public sealed class PrivateTesterTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Contract), typeof(Dues));
    private readonly IContract _contract;

    public PrivateTesterTests()
    {
        _tester.SignInAs("host@alpha", "billing");
        _contract = _tester.GetGrain<IContract>("may");
    }

    [Fact]
    public async Task A_disclosure_reaches_public_grains_only_if_its_call_succeeds()
    {
        await _contract.Charge(450);
        await Assert.ThrowsAsync<InvalidOperationException>(() => _contract.Close(fails: true));
        Assert.Empty(_tester.Disclosures);

        await _contract.Close(fails: false);
        await _contract.Close(fails: false);
        _tester.RunScheduledWork();

        Assert.Equal([0, 1], _tester.Disclosures.Select(static one => one.Index));
        Assert.Equal(new(450), _tester.Disclosures[0].Read<ContractFields>());
        Assert.Equal(900, await _tester.GetGrain<IDues>(_tester.Disclosures[0].Circle).Total());
        ReplicatedGrainTester next = new(typeof(Contract), typeof(Dues));
        next.Import(_tester.Export());
        Assert.Equal(900, await next.GetGrain<IDues>(_tester.Disclosures[0].Circle).Total());
    }

    [Fact]
    public async Task A_stream_with_a_computed_name_does_not_reach_a_public_grain()
    {
        await _contract.Send("nobody");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => _contract.Send("dues"));

        Assert.Contains("only one of them is [Private]", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_signing_client_refuses_a_private_interface()
    {
        var ada = _tester.EnrollSigningUser("ada@alpha", "billing");

        Assert.Throws<NotSupportedException>(() => ada.GetGrain<IContract>("may"));
    }
}

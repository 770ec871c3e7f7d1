using OrleansPbft.Client;

namespace OrleansPbft.Services.Tests.Organisations;

public sealed class UnsignedReceiptTests
{
    [Theory]
    [InlineData(GrainCall.Service, true)]
    [InlineData(nameof(KeyValueStore), false)]
    public void A_receipt_warns_that_the_caller_has_written_the_arguments_of_a_grain_call(string service, bool warns)
    {
        var cluster = new FederationUnderTest();
        cluster.Enroll("ada@north");
        var operation = warns
            ? FederationUnderTest.WalletCall("ada@north", "Deposit").Encode()
            : KeyValueOperation.Put("a", new byte[1]);
        cluster.Submit("ada@north", service, operation);
        var entry = cluster.LastEntry;
        var file = ClusterFile.Of(cluster.Configuration.Current);

        var proven = cluster.ReceiptOf("ada@north", entry, file).Verify(new(file));

        Assert.Equal(warns, $"{proven}".Contains("The caller wrote these arguments.", StringComparison.Ordinal));
    }
}

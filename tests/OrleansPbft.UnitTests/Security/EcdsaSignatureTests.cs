namespace OrleansPbft.Security.Tests;

/// <summary>Only signatures whose numbers are in range reach the system's library.</summary>
public sealed class EcdsaSignatureTests
{
    [Theory]
    [InlineData("0", false)]
    [InlineData("1", true)]
    [InlineData("FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632550", true)]
    [InlineData("FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551", false)]
    public void Both_numbers_must_be_positive_and_below_the_order_of_the_curve(string hex, bool isWellFormed)
    {
        var number = Convert.FromHexString(hex.PadLeft(64, '0'));
        byte[] valid = [.. new byte[31], 7];

        Assert.Equal(isWellFormed, EcdsaSignature.IsWellFormed([.. number, .. valid]));
        Assert.Equal(isWellFormed, EcdsaSignature.IsWellFormed([.. valid, .. number]));
        Assert.False(EcdsaSignature.IsWellFormed([.. number, .. valid, 0]));
    }
}

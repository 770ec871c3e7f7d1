namespace OrleansPbft.Server.Tests;

public sealed class OpenFileBudgetTests
{
    [Theory]
    [InlineData(1024, 1)]
    [InlineData(1024, 3)]
    [InlineData(4096, 1)]
    public void The_connection_limits_leave_file_descriptors_for_the_runtime_and_the_journal(int limit, int addresses)
    {
        const int Idle = 350;
        const int Tables = 256;
        var budget = new OpenFileBudget(limit, Journals: 1, Replicas: 4);

        var all = ((addresses + 2) * budget.ConnectionsAtEach(addresses)) + budget.ConnectionsAtEach(addresses: 1);

        Assert.InRange(all, 200, limit - Idle - Tables);
    }

    [Fact]
    public void The_advised_limit_lowers_no_default() =>
        Assert.True(
            new OpenFileBudget(OpenFileBudget.AdvisedLimit, Journals: 64, Replicas: 64).ConnectionsAtEach(addresses: 2)
                >= new HttpOptions().MaxConnections
        );

    [Theory]
    [InlineData("1024                 524288               files", 1024L)]
    [InlineData("unlimited            unlimited            files", null)]
    public void The_soft_limit_of_open_files_is_used(string columns, long? limit) =>
        Assert.Equal(
            limit,
            OpenFileBudget.ParseLimit(["Max processes             7     7", $"Max open files            {columns}"])
        );
}

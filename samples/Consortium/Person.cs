namespace Consortium;

internal sealed record Person(string Name, string[] Roles)
{
    public static readonly Person Ada = new("ada@gallery", ["minter", "registrar"]);
    public static readonly Person Sam = new("sam@gallery", ["minter"]);
    public static readonly Person Bob = new("bob@bank", ["minter"]);
    public static readonly Person Eve = new("eve@bank", []);
    public static readonly Person[] Traders = [Ada, Sam, Bob, Eve];
    public static readonly Person[] All = [.. Traders, new("auditor@gallery", []), new("auditor@bank", [])];

    public string Domain => Name.Split('@')[1];
}
